//! Parses sums, products, signs and their operands.

use super::{Parsed, Parser, Rule};
use crate::{
    ExpressionErrorKind::{Expected, NumberOutOfRange, Unsupported},
    dialect::Dialect,
    expression::{Expression, Type},
    lexer::{Keyword, Token},
    number::{Number, Operator},
    scalar::Literal,
};

/// The least `long`. It is the only one whose digits are out of range without their sign.
const LONG_MIN: i128 = -(1 << 63);

impl<'a> Parser<'a> {
    pub(super) fn sum(&mut self) -> Parsed {
        self.operations(&[Operator::Add, Operator::Subtract], Parser::product)
    }

    fn product(&mut self) -> Parsed {
        self.operations(&[Operator::Multiply, Operator::Divide, Operator::Remainder], Parser::signed)
    }

    fn operations(&mut self, operators: &[Operator], operand: Rule<'a>) -> Parsed {
        let start = self.offset();
        let first = operand(self)?;
        let mut operations = Vec::new();
        while let Some(&operator) = operators.iter().find(|operator| self.accept(&Token::Operator(**operator))) {
            self.check(&first, Type::Number, start)?;
            operations.push((operator, self.typed(operand, Type::Number)?));
        }
        Ok(if operations.is_empty() { first } else { Expression::Arithmetic(Box::new(first), operations) })
    }

    fn signed(&mut self) -> Parsed {
        let (operand, node): (Rule<'a>, fn(_) -> _) = match self.peek() {
            Some(Token::Operator(Operator::Add)) => (Parser::after_plus, Expression::Plus),
            Some(Token::Operator(Operator::Subtract)) => (Parser::after_minus, Expression::Minus),
            Some(Token::Open) => return self.nested(Parser::after_parenthesis),
            _ => return self.atom(),
        };
        self.nested(operand).map(Box::new).map(node)
    }

    fn after_plus(&mut self) -> Parsed {
        self.typed(Parser::signed, Type::Number)
    }

    fn after_minus(&mut self) -> Parsed {
        let magnitude = || Literal::Number(Number::Integer(-LONG_MIN));
        if self.accept(&Token::Literal(magnitude())) {
            return Ok(Expression::Literal(magnitude()));
        }
        self.typed(Parser::signed, Type::Number)
    }

    fn after_parenthesis(&mut self) -> Parsed {
        let inner = self.disjunction()?;
        self.expect(&Token::Close, "an operator or ')'")?;
        Ok(inner)
    }

    fn atom(&mut self) -> Parsed {
        let start = self.offset();
        match self.advance() {
            Some(Token::Literal(Literal::Number(Number::Integer(number))))
                if self.dialect == Dialect::Jms && i64::try_from(number).is_err() =>
            {
                Err(self.error(NumberOutOfRange, start))
            }
            Some(Token::Literal(literal)) => Ok(Expression::Literal(literal)),
            Some(Token::String(text)) => Ok(Expression::Literal(Literal::Bytes(text.into_bytes().into()))),
            Some(Token::Name(name)) => {
                self.names.insert(name.clone());
                Ok(Expression::Name(name))
            }
            Some(Token::Keyword(Keyword::Utc)) => {
                self.expect(&Token::Open, "'('")?;
                self.expect(&Token::Close, "')'")?;
                Ok(Expression::Now)
            }
            Some(Token::Keyword(Keyword::Null)) => Err(self.error(Unsupported("NULL outside of IS [NOT] NULL"), start)),
            _ => Err(self.error(Expected("a literal, an identifier or '('"), start)),
        }
    }
}
