//! Generated expressions, with a naive evaluator that shares no code with the crate.

use message::amqp10::Value;
use proptest::{collection::vec, prelude::*, sample::select};

use crate::{Dialect, string};

/// The application properties that expressions refer to.
pub(crate) const KEYS: [&str; 3] = ["x", "y", "z"];

const TEXTS: [&str; 4] = ["", "a", "ab", "b"];

/// A value. Integers are small, so that no generated expression overflows.
#[derive(Clone, Copy, Debug, PartialEq, PartialOrd)]
pub(crate) enum Datum {
    Null,
    Bool(bool),
    Int(i32),
    Real(f64),
    Text(&'static str),
}

#[derive(Clone, Debug)]
pub(crate) enum Tree {
    Constant(Datum),
    Key(usize),
    Minus(Box<Tree>),
    Not(Box<Tree>),
    Binary(Box<Tree>, &'static str, Box<Tree>),
    IsNull(usize),
    In(usize, Vec<&'static str>),
    Like(usize, &'static str),
}

impl Datum {
    pub(crate) fn to_value(self) -> Value<'static> {
        match self {
            Datum::Null => Value::Null,
            Datum::Bool(truth) => Value::Bool(truth),
            Datum::Int(number) => Value::Int(number),
            Datum::Real(number) => Value::Double(number),
            Datum::Text(text) => string(text),
        }
    }

    pub(crate) fn truth(self) -> Option<bool> {
        if let Datum::Bool(truth) = self { Some(truth) } else { None }
    }

    fn real(self) -> Option<f64> {
        match self {
            Datum::Int(number) => Some(number.into()),
            Datum::Real(number) => Some(number),
            _ => None,
        }
    }
}

impl Tree {
    /// Returns its text, with only the parentheses that precedence requires.
    pub(crate) fn text(&self) -> String {
        let level = self.precedence();
        match self {
            Tree::Constant(Datum::Bool(truth)) => truth.to_string().to_uppercase(),
            Tree::Constant(Datum::Int(number)) => number.to_string(),
            Tree::Constant(Datum::Real(number)) => format!("{number:?}"),
            Tree::Constant(Datum::Text(text)) => format!("'{text}'"),
            Tree::Constant(Datum::Null) => "missing".to_owned(),
            Tree::Key(key) => KEYS[*key].to_owned(),
            Tree::Minus(operand) => format!("- {}", operand.text_at(level)),
            Tree::Not(operand) => format!("NOT {}", operand.text_at(level)),
            Tree::Binary(left, operator, right) => {
                let is_comparison = level == 3;
                format!("{} {operator} {}", left.text_at(level + u8::from(is_comparison)), right.text_at(level + 1))
            }
            Tree::IsNull(key) => format!("{} IS NULL", KEYS[*key]),
            Tree::In(key, texts) => format!("{} IN ('{}')", KEYS[*key], texts.join("', '")),
            Tree::Like(key, pattern) => format!("{} LIKE '{pattern}'", KEYS[*key]),
        }
    }

    pub(crate) fn evaluate(&self, data: &[Datum], dialect: Dialect) -> Datum {
        match self {
            Tree::Constant(datum) => *datum,
            Tree::Key(key) => data[*key],
            Tree::Minus(operand) => calculate(Datum::Int(-1), "*", operand.evaluate(data, dialect), dialect),
            Tree::Not(operand) => {
                operand.evaluate(data, dialect).truth().map_or(Datum::Null, |truth| Datum::Bool(!truth))
            }
            Tree::Binary(left, operator, right) => {
                let (left, right) = (left.evaluate(data, dialect), right.evaluate(data, dialect));
                match self.precedence() {
                    0 | 1 => connect(left, operator, right),
                    3 => compare(left, operator, right, dialect),
                    _ => calculate(left, operator, right, dialect),
                }
            }
            Tree::IsNull(key) => Datum::Bool(data[*key] == Datum::Null),
            Tree::In(key, texts) => texts.iter().fold(Datum::Bool(false), |result, text| {
                connect(result, "OR", compare(data[*key], "=", Datum::Text(text), dialect))
            }),
            Tree::Like(key, pattern) => match (data[*key], dialect) {
                (Datum::Text(text), _) => Datum::Bool(like(pattern, text)),
                (Datum::Null, _) | (_, Dialect::Sql) => Datum::Null,
                _ => Datum::Bool(false),
            },
        }
    }

    fn text_at(&self, level: u8) -> String {
        if self.precedence() < level { format!("({})", self.text()) } else { self.text() }
    }

    fn precedence(&self) -> u8 {
        match self {
            Tree::Binary(_, "OR", _) => 0,
            Tree::Binary(_, "AND", _) => 1,
            Tree::Not(_) => 2,
            Tree::Binary(_, "+" | "-", _) => 4,
            Tree::Binary(_, "*" | "/", _) => 5,
            Tree::Binary(..) | Tree::IsNull(_) | Tree::In(..) | Tree::Like(..) => 3,
            Tree::Minus(_) | Tree::Constant(_) | Tree::Key(_) => 6,
        }
    }
}

/// Matches a pattern with the escape character `!` by backtracking.
pub(crate) fn like(pattern: &str, text: &str) -> bool {
    let (mut rest, mut chars) = (pattern.chars(), text.chars());
    match (rest.next(), chars.next()) {
        (None, next) => next.is_none(),
        (Some('%'), next) => like(rest.as_str(), text) || (next.is_some() && like(pattern, chars.as_str())),
        (Some('!'), next) => rest.next() == next && like(rest.as_str(), chars.as_str()),
        (Some(wanted), Some(next)) => (wanted == '_' || wanted == next) && like(rest.as_str(), chars.as_str()),
        (Some(_), None) => false,
    }
}

fn connect(left: Datum, operator: &str, right: Datum) -> Datum {
    // With unknown between false and true, AND is the minimum and OR the maximum.
    let rank = |datum: Datum| datum.truth().map_or(1, |truth| 2 * usize::from(truth));
    let result = if operator == "AND" { rank(left).min(rank(right)) } else { rank(left).max(rank(right)) };
    [Datum::Bool(false), Datum::Null, Datum::Bool(true)][result]
}

fn compare(left: Datum, operator: &str, right: Datum, dialect: Dialect) -> Datum {
    let [left, right] = [left, right].map(|datum| datum.real().map_or(datum, Datum::Real));
    let is_equality = matches!(operator, "=" | "<>");
    let is_comparable = match (left, right) {
        (Datum::Null, _) | (_, Datum::Null) => return Datum::Null,
        (Datum::Real(_), Datum::Real(_)) => true,
        (Datum::Text(_), Datum::Text(_)) => is_equality || dialect == Dialect::Sql,
        (Datum::Bool(_), Datum::Bool(_)) => is_equality,
        _ => is_equality && dialect == Dialect::Sql,
    };
    let holds = match operator {
        "=" => left == right,
        "<>" => left != right,
        "<" => left < right,
        "<=" => left <= right,
        ">" => left > right,
        _ => left >= right,
    };
    Datum::Bool(is_comparable && holds)
}

fn calculate(left: Datum, operator: &str, right: Datum, dialect: Dialect) -> Datum {
    match (left, operator, right, left.real().zip(right.real())) {
        (Datum::Int(left), "+", Datum::Int(right), _) => Datum::Int(left + right),
        (Datum::Int(left), "-", Datum::Int(right), _) => Datum::Int(left - right),
        (Datum::Int(left), "*", Datum::Int(right), _) => Datum::Int(left * right),
        (Datum::Int(left), _, Datum::Int(right), _) if dialect == Dialect::Jms => {
            left.checked_div(right).map_or(Datum::Null, Datum::Int)
        }
        (_, "+", _, Some((left, right))) => Datum::Real(left + right),
        (_, "-", _, Some((left, right))) => Datum::Real(left - right),
        (_, "*", _, Some((left, right))) => Datum::Real(left * right),
        (_, _, _, Some((left, right))) if right != 0.0 || dialect == Dialect::Jms => Datum::Real(left / right),
        _ => Datum::Null,
    }
}

fn numbers() -> impl Strategy<Value = Datum> {
    prop_oneof![(-3..4).prop_map(Datum::Int), (-3..4).prop_map(|halves| Datum::Real(f64::from(halves) / 2.0))]
}

pub(crate) fn data() -> impl Strategy<Value = Datum> {
    prop_oneof![
        1 => Just(Datum::Null),
        1 => any::<bool>().prop_map(Datum::Bool),
        4 => numbers(),
        2 => select(&TEXTS[..]).prop_map(Datum::Text),
    ]
}

fn binary(operand: BoxedStrategy<Tree>, operators: &'static [&'static str]) -> impl Strategy<Value = Tree> {
    (operand.clone(), select(operators), operand)
        .prop_map(|(left, operator, right)| Tree::Binary(Box::new(left), operator, Box::new(right)))
}

/// Returns conditions that both dialects accept.
pub(crate) fn conditions() -> impl Strategy<Value = Tree> {
    let keys = || 0..KEYS.len();
    let sums = prop_oneof![numbers().prop_map(Tree::Constant), keys().prop_map(Tree::Key)].prop_recursive(2, 4, 2, |inner| {
        prop_oneof![4 => binary(inner.clone(), &["+", "-", "*", "/"]), 1 => inner.prop_map(|tree| Tree::Minus(tree.into()))]
    });
    let atoms = prop_oneof![data().prop_map(Tree::Constant), keys().prop_map(Tree::Key)];
    let predicates = prop_oneof![
        4 => binary(sums.boxed(), &["=", "<>", "<", "<=", ">", ">="]),
        2 => binary(atoms.boxed(), &["=", "<>"]),
        1 => keys().prop_map(Tree::Key),
        1 => keys().prop_map(Tree::IsNull),
        1 => (keys(), vec(select(&TEXTS[..]), 1..3)).prop_map(|(key, texts)| Tree::In(key, texts)),
        1 => (keys(), select(&["a%", "_", "%b%"][..])).prop_map(|(key, pattern)| Tree::Like(key, pattern)),
    ];
    predicates.prop_recursive(3, 8, 2, |inner| {
        prop_oneof![3 => binary(inner.clone(), &["AND", "OR"]), 1 => inner.prop_map(|tree| Tree::Not(tree.into()))]
    })
}
