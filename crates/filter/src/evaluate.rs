//! Evaluates a tree against the view of one message, in three-valued logic. `None` is the truth value unknown.

use std::cell::Cell;

use crate::{
    dialect::Dialect,
    expression::{Condition, Expression},
    like::Pattern,
    limits::SCANNED_BYTES_MAX,
    number::{Number, Operator},
    scalar::{Comparison, Scalar},
    text,
    view::View,
};

/// The state that all conditions of a filter share for one message.
pub(crate) struct Evaluation<'a, 'message> {
    view: &'a View<'message>,
    now_ms: u64,
    scan_bytes_left: Cell<usize>,
}

impl<'a, 'message> Evaluation<'a, 'message> {
    pub(crate) fn new(view: &'a View<'message>, now_ms: u64) -> Self {
        Evaluation { view, now_ms, scan_bytes_left: Cell::new(SCANNED_BYTES_MAX) }
    }

    pub(crate) fn is_true(&self, condition: &Condition) -> bool {
        Evaluator { shared: self, dialect: condition.dialect, is_text: condition.is_text }.truth(&condition.root)
            == Some(true)
    }

    /// Counts bytes against [`SCANNED_BYTES_MAX`], or returns `None` if they would exceed it.
    fn reserve_scan(&self, bytes: usize) -> Option<()> {
        self.scan_bytes_left.get().checked_sub(bytes).map(|left| self.scan_bytes_left.set(left))
    }
}

/// Evaluates the nodes of one condition.
struct Evaluator<'a, 'message> {
    shared: &'a Evaluation<'a, 'message>,
    dialect: Dialect,
    is_text: bool,
}

impl<'a> Evaluator<'a, '_> {
    fn value(&self, expression: &'a Expression) -> Scalar<'a> {
        let view = self.shared.view;
        match expression {
            Expression::Literal(literal) => literal.as_scalar(),
            Expression::Name(name) => view.get(name, self.dialect),
            Expression::Now => Scalar::integer(self.shared.now_ms),
            Expression::Plus(operand) => self.number(operand).into(),
            Expression::Minus(operand) => self.number(operand).and_then(Number::negate).into(),
            Expression::Arithmetic(first, operations) => self.arithmetic(first, operations).into(),
            Expression::Compare(comparison, operands) => {
                self.compare(self.value(&operands[0]), *comparison, self.value(&operands[1])).into()
            }
            Expression::Between(operands) => {
                conjunction(self.bounds(operands, [Comparison::GreaterOrEqual, Comparison::LessOrEqual])).into()
            }
            Expression::NotBetween(operands) => {
                disjunction(self.bounds(operands, [Comparison::Less, Comparison::Greater])).into()
            }
            Expression::InStrings(operand, strings) => match self.value(operand) {
                value @ (Scalar::Number(_) | Scalar::Bool(_)) if self.is_text => {
                    Scalar::Bool(text::spelling(value).is_some_and(|text| strings.contains(text.as_bytes())))
                }
                value => value.test(|bytes| strings.contains(bytes)).into(),
            },
            Expression::In(operand, items) => self.is_in(self.value(operand), items).into(),
            Expression::Like(operand, pattern) => self.like(self.value(operand), pattern).into(),
            Expression::IsNull(name) => Scalar::Bool(matches!(view.get(name, self.dialect), Scalar::Null)),
            Expression::HasKey(key) => Scalar::Bool(view.application_property(key).is_some()),
            Expression::StartsWith(name, prefix) => {
                view.get(name, self.dialect).test(|bytes| bytes.starts_with(prefix)).into()
            }
            Expression::EndsWith(name, suffix) => {
                view.get(name, self.dialect).test(|bytes| bytes.ends_with(suffix)).into()
            }
            Expression::Not(operand) => self.truth(operand).map(|truth| !truth).into(),
            Expression::And(terms) => conjunction(terms.iter().map(|term| self.truth(term))).into(),
            Expression::Or(terms) => disjunction(terms.iter().map(|term| self.truth(term))).into(),
        }
    }

    fn truth(&self, expression: &'a Expression) -> Option<bool> {
        if let Scalar::Bool(truth) = self.typed(self.value(expression)) { Some(truth) } else { None }
    }

    fn number(&self, expression: &'a Expression) -> Option<Number> {
        if let Scalar::Number(number) = self.typed(self.value(expression)) { Some(number) } else { None }
    }

    fn arithmetic(&self, first: &'a Expression, operations: &'a [(Operator, Expression)]) -> Option<Number> {
        let mut result = self.number(first)?;
        for (operator, operand) in operations {
            result = result.apply(*operator, self.number(operand)?, self.dialect)?;
        }
        Some(result)
    }

    fn compare(&self, left: Scalar<'_>, comparison: Comparison, right: Scalar<'_>) -> Option<bool> {
        if let (Scalar::Bytes(left), Scalar::Bytes(right)) = (left, right) {
            self.shared.reserve_scan(left.len().min(right.len()))?;
        }
        if !self.is_text {
            return left.compare(comparison, right, self.dialect);
        }
        let are_strings = matches!((left, right), (Scalar::Bytes(_), Scalar::Bytes(_)));
        let (typed_left, typed_right) = (text::typed(left), text::typed(right));
        let are_numbers = matches!((typed_left, typed_right), (Scalar::Number(_), Scalar::Number(_)));
        // The rules of SQL order strings, and make values of different types unequal.
        if are_strings && (comparison.is_equality() || !are_numbers) {
            return left.compare(comparison, right, Dialect::Sql);
        }
        typed_left.compare(comparison, typed_right, Dialect::Sql)
    }

    fn typed<'b>(&self, value: Scalar<'b>) -> Scalar<'b> {
        if self.is_text { text::typed(value) } else { value }
    }

    /// Compares a value with its lower and its upper bound.
    fn bounds(&self, [value, low, high]: &'a [Expression; 3], comparisons: [Comparison; 2]) -> [Option<bool>; 2] {
        let value = self.value(value);
        [self.compare(value, comparisons[0], self.value(low)), self.compare(value, comparisons[1], self.value(high))]
    }

    fn is_in(&self, value: Scalar<'_>, items: &'a [Expression]) -> Option<bool> {
        if matches!(value, Scalar::Null) {
            return None;
        }
        // RabbitMQ treats a null item as unequal, where SQL would make the result unknown.
        let items = items.iter().map(|item| self.value(item)).filter(|item| !matches!(item, Scalar::Null));
        disjunction(items.map(|item| self.compare(value, Comparison::Equal, item)))
    }

    fn like(&self, value: Scalar<'_>, pattern: &Pattern) -> Option<bool> {
        match (value, self.dialect) {
            (Scalar::Bytes(bytes), _) => {
                self.shared.reserve_scan(bytes.len())?;
                str::from_utf8(bytes).ok().map(|text| pattern.matches(text))
            }
            (Scalar::Null, _) | (_, Dialect::Sql) => None,
            (_, Dialect::Jms) => Some(false),
        }
    }
}

fn conjunction(terms: impl IntoIterator<Item = Option<bool>>) -> Option<bool> {
    connect(terms, false)
}

fn disjunction(terms: impl IntoIterator<Item = Option<bool>>) -> Option<bool> {
    connect(terms, true)
}

/// Returns `decisive` at the first term that has this value. Otherwise the result is unknown if any term is.
fn connect(terms: impl IntoIterator<Item = Option<bool>>, decisive: bool) -> Option<bool> {
    let mut result = Some(!decisive);
    for term in terms {
        match term {
            Some(truth) if truth == decisive => return term,
            Some(_) => {}
            None => result = None,
        }
    }
    result
}
