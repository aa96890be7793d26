//! Turns a JMS selector into a look-up of values in a column, so that many selectors share one evaluation for each message.
//!
//! `id = 'a' OR id = 'b'` looks up two values in the column `id`, and `a = 1 AND b = 2` one in the column of both properties.
//! Any selector that is not made of such equalities is a column of its own, in which the messages that it matches have a value.
//!
//! Queues store definitions and hashes of values, so both are part of data format 4, or of format 5 where that is marked:
//! ```text
//! definition = 'S' selector | 'T' selector for text (5) | 'E' ( name, as a part )*
//! name       = 'h' header | 'p' property | 't' header of STOMP (5) | 'v' the same, read as a number or boolean (5)
//! value      = ( 's' string, number in decimal or 'b' boolean, as a part )*
//! number     = 'f' float from 2^24 on | 'd' double from 2^53 on | 'n' any other
//! part       = kind | length (4, big-endian) | bytes
//! ```

use std::collections::BTreeMap;

use message::amqp10::Sections;

use crate::{
    ExpressionError, Filter,
    dialect::Dialect,
    expression::Expression,
    jms::Header,
    name::Name,
    number::{Number, nearest_float},
    parser,
    scalar::{Comparison, Literal, Scalar},
    text,
    view::{Plan, View},
};

/// The most values of a look-up. Each delivery to its consumer looks at all of them.
const VALUES_MAX: usize = 64;
/// The most properties of a column.
const NAMES_MAX: usize = 4;
/// The longest string that is looked up. With the other limits it bounds the size of a look-up. Unit: bytes.
const STRING_BYTES_MAX: usize = 1024;

/// The values that some properties must all have.
type Equalities<'a> = BTreeMap<&'a Name, Scalar<'a>>;

/// A selector as the values that match it in a column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Lookup {
    /// The definition of the [`Column`].
    pub column: Vec<u8>,
    /// The values.
    pub values: Vec<Vec<u8>>,
}

/// An expression that has a value for some messages.
#[derive(Debug)]
pub struct Column(Kind);

#[derive(Debug)]
enum Kind {
    Selector(Filter),
    /// With the kind of each name's part.
    Properties(Vec<(u8, Name)>, Plan),
}

impl Lookup {
    /// Returns the look-up for a JMS selector.
    ///
    /// # Errors
    /// As [`Filter::jms_selector`].
    pub fn of(selector: &[u8]) -> Result<Lookup, ExpressionError> {
        let condition = parser::parse(selector, Dialect::Jms)?;
        let general = || Lookup { column: [b"S", selector].concat(), values: vec![Vec::new()] };
        Ok(Lookup::by_equality(&condition.root, false).unwrap_or_else(general))
    }

    /// Returns the look-up for a selector for text. Needs data format 5.
    ///
    /// # Errors
    /// As [`Filter::text_selector`].
    pub fn of_text(selector: &[u8]) -> Result<Lookup, ExpressionError> {
        let condition = parser::parse_for_text(selector)?;
        let general = || Lookup { column: [b"T", selector].concat(), values: vec![Vec::new()] };
        let lookup = Lookup::by_equality(&condition.root, true);
        Ok(lookup.unwrap_or_else(general))
    }

    fn by_equality(root: &Expression, is_text: bool) -> Option<Lookup> {
        let alternatives = alternatives(root)?;
        let first = alternatives.first()?;
        if !alternatives.iter().all(|other| other.keys().eq(first.keys())) {
            return None;
        }
        let mut column = vec![b'E'];
        for name in first.keys() {
            let strings = alternatives.iter().filter(|other| matches!(other[name], Scalar::Bytes(_))).count();
            let has_only_strings = strings == alternatives.len();
            match name {
                Name::Text(header) if has_only_strings => put(&mut column, b't', header)?,
                Name::Text(header) if strings == 0 => put(&mut column, b'v', header)?,
                Name::Jms(_) if is_text && !has_only_strings => return None,
                Name::Jms(header) => put(&mut column, b'h', header.identifier()?.as_bytes())?,
                Name::Key(key) => put(&mut column, b'p', key)?,
                Name::Priority | Name::Field(_) | Name::Text(_) => return None,
            }
        }
        let values =
            alternatives.iter().map(|equalities| encode(equalities.values().copied())).collect::<Option<_>>()?;
        Some(Lookup { column, values })
    }
}

impl Column {
    /// Compiles the definition of a [`Lookup`]. Returns `None` for other bytes.
    pub fn compile(definition: &[u8]) -> Option<Column> {
        if let Some(selector) = definition.strip_prefix(b"S") {
            return Some(Column(Kind::Selector(Filter::jms_selector(selector).ok()?)));
        }
        if let Some(selector) = definition.strip_prefix(b"T") {
            return Some(Column(Kind::Selector(Filter::text_selector(selector).ok()?)));
        }
        let mut rest = definition.strip_prefix(b"E")?;
        let mut names = Vec::new();
        while let Some(kind) = rest.split_off_first() {
            let len = u32::from_be_bytes(rest.split_off(..4)?.try_into().ok()?);
            let text = rest.split_off(..usize::try_from(len).ok()?)?;
            let name = match kind {
                b'h' => Name::Jms(Header::named(str::from_utf8(text).ok()?)?),
                b't' | b'v' => Name::Text(text.into()),
                _ => Name::Key(text.into()),
            };
            names.push((*kind, name));
        }
        let plan = Plan::new(names.iter().map(|(_, name)| name));
        Some(Column(Kind::Properties(names, plan)))
    }

    /// Returns the value of a message, if it has one.
    pub fn value(&self, sections: &Sections<'_>) -> Option<Vec<u8>> {
        match &self.0 {
            // A JMS selector cannot refer to the time.
            Kind::Selector(filter) => filter.matches(sections, 0).then(Vec::new),
            Kind::Properties(names, plan) => {
                let view = View::read(plan, sections).ok()?;
                let mut out = Vec::new();
                for (kind, name) in names {
                    let value = view.get(name, Dialect::Jms);
                    match text::spelling(value).filter(|_| *kind == b't') {
                        Some(text) => put(&mut out, b's', text.as_bytes())?,
                        None => put_value(&mut out, if *kind == b'v' { text::typed(value) } else { value })?,
                    }
                }
                Some(out)
            }
        }
    }
}

/// Returns an expression as a disjunction of equalities, if it is one within the limits.
fn alternatives(expression: &Expression) -> Option<Vec<Equalities<'_>>> {
    let mut all = Vec::new();
    match expression {
        Expression::Compare(Comparison::Equal, operands) => {
            let ([Expression::Name(name), other] | [other, Expression::Name(name)]) = &**operands else { return None };
            let value = constant(other)?;
            if let Scalar::Number(number) = value {
                let Number::Integer(integer) = number else { return None };
                let promoted = [Number::Float(nearest_float(integer)), Number::Double(number.to_double())];
                let rounded = promoted.into_iter().filter(|promoted| kind_of(*promoted) != b'n');
                all.extend(rounded.map(|rounded| Equalities::from([(name, Scalar::Number(rounded))])));
            }
            all.push(Equalities::from([(name, value)]));
        }
        Expression::InStrings(operand, strings) => {
            let Expression::Name(name) = &**operand else { return None };
            all.extend(strings.iter().map(|string| Equalities::from([(name, Scalar::Bytes(string))])));
        }
        Expression::Or(terms) => {
            for term in terms {
                all.extend(alternatives(term)?);
                if all.len() > VALUES_MAX {
                    return None;
                }
            }
        }
        Expression::And(terms) => {
            all.push(Equalities::new());
            for term in terms {
                all = product(&all, &alternatives(term)?)?;
            }
        }
        _ => return None,
    }
    (all.len() <= VALUES_MAX).then_some(all)
}

/// Returns the value of a literal, which may have a minus sign.
fn constant(expression: &Expression) -> Option<Scalar<'_>> {
    if let Expression::Minus(operand) = expression
        && let Expression::Literal(Literal::Number(number)) = &**operand
    {
        return number.negate().map(Scalar::Number);
    }
    let Expression::Literal(literal) = expression else { return None };
    Some(literal.as_scalar())
}

fn product<'a>(left: &[Equalities<'a>], right: &[Equalities<'a>]) -> Option<Vec<Equalities<'a>>> {
    if left.len() * right.len() > VALUES_MAX {
        return None;
    }
    let join = |one: &Equalities<'a>, other: &Equalities<'a>| {
        let both: Equalities<'a> = one.iter().chain(other).map(|(name, value)| (*name, *value)).collect();
        (both.len() == one.len() + other.len() && both.len() <= NAMES_MAX).then_some(both)
    };
    left.iter().flat_map(|one| right.iter().map(move |other| join(one, other))).collect()
}

fn encode<'a>(scalars: impl Iterator<Item = Scalar<'a>>) -> Option<Vec<u8>> {
    let mut out = Vec::new();
    for scalar in scalars {
        put_value(&mut out, scalar)?;
    }
    Some(out)
}

fn put_value(out: &mut Vec<u8>, scalar: Scalar<'_>) -> Option<()> {
    match scalar {
        Scalar::Bytes(bytes) => put(out, b's', bytes),
        Scalar::Bool(truth) => put(out, b'b', &[truth.into()]),
        Scalar::Number(number) => put(out, kind_of(number), whole(number)?.as_bytes()),
        Scalar::Null | Scalar::Opaque => None,
    }
}

/// Returns the kind of a number's part. A large floating-point number equals all integers that round to it, so it has its own.
fn kind_of(number: Number) -> u8 {
    match number {
        Number::Float(float) if float.abs() >= 16_777_216.0 => b'f',
        Number::Double(float) if float.abs() >= 9_007_199_254_740_992.0 => b'd',
        Number::Integer(_) | Number::Float(_) | Number::Double(_) => b'n',
    }
}

/// Returns the digits of a number that equals an integer.
fn whole(number: Number) -> Option<String> {
    let float = match number {
        Number::Integer(integer) => return Some(integer.to_string()),
        Number::Float(float) => f64::from(float),
        Number::Double(float) => float,
    };
    // Adding zero turns a negative zero into a positive one.
    (float.fract() == 0.0).then(|| format!("{:.0}", float + 0.0))
}

fn put(out: &mut Vec<u8>, kind: u8, bytes: &[u8]) -> Option<()> {
    if bytes.len() > STRING_BYTES_MAX {
        return None;
    }
    out.push(kind);
    out.extend(u32::try_from(bytes.len()).ok()?.to_be_bytes());
    out.extend(bytes);
    Some(())
}
