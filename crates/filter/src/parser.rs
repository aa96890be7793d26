//! Parses both dialects by recursive descent, and checks the types that are known without a message.
//!
//! ```text
//! disjunction = conjunction { OR conjunction }
//! conjunction = negation { AND negation }
//! negation    = NOT negation | predicate
//! predicate   = sum [ comparison sum | [NOT] BETWEEN sum AND sum | [NOT] IN ( sum { , sum } )
//!                   | [NOT] LIKE string [ESCAPE string] | IS [NOT] NULL ]
//! sum         = product { (+ | -) product }
//! product     = signed { (* | / | %) signed }
//! signed      = (+ | -) signed | primary
//! primary     = literal | identifier | UTC ( ) | ( disjunction )
//! ```

mod arithmetic;
mod predicate;

use std::collections::BTreeSet;

use crate::{
    ExpressionError,
    ExpressionErrorKind::{self, Expected},
    dialect::Dialect,
    expression::{Condition, Expression, Type},
    lexer::{Keyword, Token, tokenize},
    limits::NESTING_MAX,
    name::Name,
};

type Parsed = Result<Expression, ExpressionError>;

/// A rule of the grammar.
type Rule<'a> = fn(&mut Parser<'a>) -> Parsed;

pub(crate) fn parse(text: &[u8], dialect: Dialect) -> Result<Condition, ExpressionError> {
    parse_as(text, dialect, false)
}

/// Parses a selector for [text](crate::text).
pub(crate) fn parse_for_text(text: &[u8]) -> Result<Condition, ExpressionError> {
    parse_as(text, Dialect::Jms, true)
}

fn parse_as(text: &[u8], dialect: Dialect, is_text: bool) -> Result<Condition, ExpressionError> {
    let text = str::from_utf8(text)
        .map_err(|error| ExpressionError::new(ExpressionErrorKind::NotUtf8, text, error.valid_up_to()))?;
    let mut tokens = tokenize(text, dialect, is_text)?;
    tokens.reverse();
    let mut parser = Parser { text, dialect, is_text, tokens, depth: 0, names: BTreeSet::new() };
    let root = parser.root()?;
    Ok(Condition { dialect, is_text, root, names: parser.names })
}

struct Parser<'a> {
    text: &'a str,
    dialect: Dialect,
    is_text: bool,
    /// The remaining tokens with their offsets. The next one is the last.
    tokens: Vec<(usize, Token)>,
    depth: usize,
    names: BTreeSet<Name>,
}

impl<'a> Parser<'a> {
    fn root(&mut self) -> Parsed {
        if self.dialect == Dialect::Jms && self.tokens.is_empty() {
            return Ok(Expression::And(Vec::new()));
        }
        let start = self.offset();
        let root = self.disjunction()?;
        if !self.tokens.is_empty() {
            return Err(self.error(Expected("an operator or the end of the expression"), self.offset()));
        }
        self.check(&root, Type::Boolean, start)?;
        Ok(root)
    }

    fn disjunction(&mut self) -> Parsed {
        self.connective(Keyword::Or, Parser::conjunction, Expression::Or)
    }

    fn conjunction(&mut self) -> Parsed {
        self.connective(Keyword::And, Parser::negation, Expression::And)
    }

    fn connective(&mut self, keyword: Keyword, term: Rule<'a>, node: fn(Vec<Expression>) -> Expression) -> Parsed {
        let start = self.offset();
        let first = term(self)?;
        if self.peek() != Some(&Token::Keyword(keyword)) {
            return Ok(first);
        }
        self.check(&first, Type::Boolean, start)?;
        let mut terms = vec![first];
        while self.accept(&Token::Keyword(keyword)) {
            terms.push(self.typed(term, Type::Boolean)?);
        }
        Ok(node(terms))
    }

    fn negation(&mut self) -> Parsed {
        if self.peek() != Some(&Token::Keyword(Keyword::Not)) {
            return self.predicate();
        }
        self.nested(|parser| parser.typed(Parser::negation, Type::Boolean)).map(|term| Expression::Not(Box::new(term)))
    }

    /// Skips the token that opens a level of nesting, and applies a rule at that level. All recursion passes through here.
    fn nested(&mut self, rule: Rule<'a>) -> Parsed {
        if self.depth == NESTING_MAX {
            return Err(self.error(ExpressionErrorKind::TooDeep, self.offset()));
        }
        self.advance();
        self.depth += 1;
        let parsed = rule(self);
        self.depth -= 1;
        parsed
    }

    /// Applies a rule, and checks the type of its result.
    fn typed(&mut self, rule: Rule<'a>, wanted: Type) -> Parsed {
        let start = self.offset();
        let expression = rule(self)?;
        self.check(&expression, wanted, start)?;
        Ok(expression)
    }

    /// Checks that the expression at the offset `start` can have a type.
    fn check(&self, expression: &Expression, wanted: Type, start: usize) -> Result<(), ExpressionError> {
        if expression.static_type().is_none_or(|found| found == wanted) {
            return Ok(());
        }
        let expected = match wanted {
            Type::Boolean => "a condition",
            Type::Number => "a number",
            Type::String => "a string",
        };
        Err(self.error(Expected(expected), start))
    }

    fn peek(&self) -> Option<&Token> {
        self.tokens.last().map(|(_, token)| token)
    }

    fn advance(&mut self) -> Option<Token> {
        self.tokens.pop().map(|(_, token)| token)
    }

    /// Takes the next token if it is this one.
    fn accept(&mut self, wanted: &Token) -> bool {
        self.tokens.pop_if(|(_, token)| token == wanted).is_some()
    }

    fn expect(&mut self, wanted: &Token, description: &'static str) -> Result<(), ExpressionError> {
        if self.accept(wanted) { Ok(()) } else { Err(self.error(Expected(description), self.offset())) }
    }

    /// Returns the offset of the next token, or of the end of the text.
    fn offset(&self) -> usize {
        self.tokens.last().map_or(self.text.len(), |(offset, _)| *offset)
    }

    fn error(&self, kind: ExpressionErrorKind, offset: usize) -> ExpressionError {
        ExpressionError::new(kind, self.text.as_bytes(), offset)
    }
}
