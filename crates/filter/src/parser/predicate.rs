//! Parses comparisons, `BETWEEN`, `IN`, `LIKE` and `IS NULL`. In each rule `start` is the offset of the left operand.

use super::{Parsed, Parser};
use crate::{
    ExpressionError,
    ExpressionErrorKind::{Expected, Unsupported},
    dialect::Dialect,
    expression::{Expression, Type},
    lexer::{Keyword, Token},
    like::Pattern,
    name::Name,
    scalar::{Comparison, Literal},
};

impl Parser<'_> {
    pub(super) fn predicate(&mut self) -> Parsed {
        let start = self.offset();
        let left = self.sum()?;
        match self.peek() {
            Some(&Token::Comparison(comparison)) => self.comparison(left, comparison, start),
            Some(Token::Keyword(Keyword::Is)) => self.is_null(left, start),
            _ => self.negatable(left, start),
        }
    }

    fn comparison(&mut self, left: Expression, comparison: Comparison, start: usize) -> Parsed {
        self.advance();
        let right_start = self.offset();
        let right = self.sum()?;
        if !comparison.is_equality() {
            self.check_ordered(&left, start)?;
            self.check_ordered(&right, right_start)?;
        }
        Ok(Expression::Compare(comparison, Box::new([left, right])))
    }

    fn is_null(&mut self, left: Expression, start: usize) -> Parsed {
        let Expression::Name(name) = left else { return Err(self.error(Expected("an identifier"), start)) };
        self.advance();
        let is_negated = self.accept(&Token::Keyword(Keyword::Not));
        self.expect(&Token::Keyword(Keyword::Null), "NULL")?;
        Ok(negate_if(is_negated, Expression::IsNull(name)))
    }

    /// Parses an operator that may have `NOT` before it. Returns `left` if there is none.
    fn negatable(&mut self, left: Expression, start: usize) -> Parsed {
        let is_negated = self.accept(&Token::Keyword(Keyword::Not));
        let predicate = match self.peek() {
            Some(Token::Keyword(Keyword::Between)) => return self.between(left, is_negated, start),
            Some(Token::Keyword(Keyword::In)) => self.in_list(left, start),
            Some(Token::Keyword(Keyword::Like)) => self.like(left, start),
            // A SQL filter does not reserve the word.
            Some(Token::Name(Name::Key(word))) if self.dialect == Dialect::Sql && **word == *b"BETWEEN" => {
                Err(self.error(Unsupported("BETWEEN"), self.offset()))
            }
            _ if is_negated => Err(self.error(Expected("an operator that can follow NOT"), self.offset())),
            _ => return Ok(left),
        };
        predicate.map(|predicate| negate_if(is_negated, predicate))
    }

    fn between(&mut self, left: Expression, is_negated: bool, start: usize) -> Parsed {
        self.check(&left, Type::Number, start)?;
        self.advance();
        let low = self.typed(Parser::sum, Type::Number)?;
        self.expect(&Token::Keyword(Keyword::And), "AND")?;
        let operands = Box::new([left, low, self.typed(Parser::sum, Type::Number)?]);
        Ok(if is_negated { Expression::NotBetween(operands) } else { Expression::Between(operands) })
    }

    fn in_list(&mut self, left: Expression, start: usize) -> Parsed {
        self.check_subject(&left, start)?;
        self.advance();
        self.expect(&Token::Open, "'('")?;
        let mut items = vec![self.list_item()?];
        while self.accept(&Token::Comma) {
            items.push(self.list_item()?);
        }
        self.expect(&Token::Close, "',' or ')'")?;
        let strings = items.iter().map(|item| match item {
            Expression::Literal(Literal::Bytes(bytes)) => Some(bytes.clone()),
            _ => None,
        });
        Ok(match strings.collect() {
            Some(strings) => Expression::InStrings(Box::new(left), strings),
            None => Expression::In(Box::new(left), items),
        })
    }

    fn list_item(&mut self) -> Parsed {
        match self.dialect {
            Dialect::Jms if self.is_text => self.sum(),
            Dialect::Jms => self.string().map(|text| Expression::Literal(Literal::Bytes(text.into_bytes().into()))),
            Dialect::Sql => self.sum(),
        }
    }

    fn like(&mut self, left: Expression, start: usize) -> Parsed {
        self.check_subject(&left, start)?;
        self.check(&left, Type::String, start)?;
        self.advance();
        let pattern_start = self.offset();
        let pattern = self.string()?;
        let escape = self.accept(&Token::Keyword(Keyword::Escape)).then(|| self.character()).transpose()?;
        let pattern = Pattern::new(&pattern, escape).map_err(|kind| self.error(kind, pattern_start))?;
        Ok(Expression::Like(Box::new(left), Box::new(pattern)))
    }

    fn string(&mut self) -> Result<String, ExpressionError> {
        let start = self.offset();
        match self.advance() {
            Some(Token::String(text)) => Ok(text),
            _ => Err(self.error(Expected("a string literal"), start)),
        }
    }

    fn character(&mut self) -> Result<char, ExpressionError> {
        let start = self.offset();
        self.string()?.parse().map_err(|_| self.error(Expected("a string of one character"), start))
    }

    /// Checks the left operand of `IN` or `LIKE`, which JMS restricts to an identifier.
    fn check_subject(&self, left: &Expression, start: usize) -> Result<(), ExpressionError> {
        match (left, self.dialect) {
            (Expression::Name(_), _) | (_, Dialect::Sql) => Ok(()),
            (_, Dialect::Jms) => Err(self.error(Expected("an identifier"), start)),
        }
    }

    /// Checks that an operand can have a type that the dialect orders.
    fn check_ordered(&self, operand: &Expression, start: usize) -> Result<(), ExpressionError> {
        match (operand.static_type(), self.dialect) {
            (Some(Type::String), _) if self.is_text => Ok(()),
            (_, Dialect::Jms) => self.check(operand, Type::Number, start),
            (Some(Type::Boolean), Dialect::Sql) => Err(self.error(Expected("a number or a string"), start)),
            (_, Dialect::Sql) => Ok(()),
        }
    }
}

fn negate_if(is_negated: bool, predicate: Expression) -> Expression {
    if is_negated { Expression::Not(Box::new(predicate)) } else { predicate }
}
