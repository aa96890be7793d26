//! Splits an expression of either dialect into tokens, and resolves its identifiers.

mod java_number;
mod sql_number;
mod token;

pub(crate) use token::{Keyword, Token};

use crate::{
    ExpressionError, ExpressionErrorKind,
    dialect::Dialect,
    name::Name,
    number::Operator,
    scalar::{Comparison, Literal},
};

/// The words that a SQL filter reserves for predicates and functions that RabbitMQ does not implement.
const SQL_RESERVED: [&str; 7] = ["EXISTS", "LOWER", "UPPER", "LEFT", "RIGHT", "SUBSTRING", "DATE"];

/// Returns the tokens of a text, each with the offset of its first byte.
pub(crate) fn tokenize(text: &str, dialect: Dialect, is_text: bool) -> Result<Vec<(usize, Token)>, ExpressionError> {
    let error = |kind, offset| ExpressionError::new(kind, text.as_bytes(), offset);
    if let Some((offset, _)) = text.char_indices().nth(dialect.chars_max()) {
        return Err(error(ExpressionErrorKind::TooLong(dialect.chars_max()), offset));
    }
    let mut lexer = Lexer { rest: text, dialect, is_text, follows_operator: false };
    let mut tokens = Vec::new();
    loop {
        // The white space of Java is that of ASCII: space, tab, form feed and the line terminators.
        lexer.rest = lexer.rest.trim_ascii_start();
        let offset = text.len() - lexer.rest.len();
        let Some(first) = lexer.rest.chars().next() else { return Ok(tokens) };
        if tokens.len() == dialect.tokens_max() {
            return Err(error(ExpressionErrorKind::TooManyTokens(dialect.tokens_max()), offset));
        }
        lexer.follows_operator = text.split_at(offset).0.ends_with(['-', '*', '/']);
        tokens.push((offset, lexer.token(first).map_err(|kind| error(kind, offset))?));
    }
}

struct Lexer<'a> {
    rest: &'a str,
    dialect: Dialect,
    is_text: bool,
    /// Set if the next token touches a `-`, `*` or `/` before it.
    follows_operator: bool,
}

impl<'a> Lexer<'a> {
    /// Takes the token that begins with `first`, the next character.
    fn token(&mut self, first: char) -> Result<Token, ExpressionErrorKind> {
        match (first, self.dialect) {
            ('\'', _) | ('"', Dialect::Sql) => self.quoted(first).map(Token::String),
            ('"', Dialect::Jms) => self.quoted(first).and_then(|name| self.selector_name(&name)),
            ('[', Dialect::Sql) => self.bracketed().map(|key| Token::Name(Name::key(&key))),
            ('0'..='9', _) => self.number(),
            ('.', Dialect::Jms) if matches!(self.rest.as_bytes(), [_, b'0'..=b'9', ..]) => self.number(),
            (_, Dialect::Jms) if is_java_letter(first) => self.selector_word(),
            ('a'..='z' | 'A'..='Z', Dialect::Sql) => self.sql_word(),
            _ => self.symbol(first),
        }
    }

    fn symbol(&mut self, first: char) -> Result<Token, ExpressionErrorKind> {
        let is_jms = self.dialect == Dialect::Jms;
        let (token, len) = match self.rest.as_bytes() {
            // Qpid reads comments. As two signs, `-- text` would silently change the meaning of a selector.
            [b'-', b'-', ..] | [b'/', b'*', ..] if is_jms => return Err(ExpressionErrorKind::Unsupported("a comment")),
            [b'=', b'=', ..] if self.is_text => (Token::Comparison(Comparison::Equal), 2),
            [b'!', b'=', ..] if is_jms && !self.is_text => {
                return Err(ExpressionErrorKind::Unsupported("the operator '!='"));
            }
            [b'%', ..] if is_jms => return Err(ExpressionErrorKind::Unsupported("the operator '%'")),
            [b'<', b'>', ..] | [b'!', b'=', ..] => (Token::Comparison(Comparison::NotEqual), 2),
            [b'<', b'=', ..] => (Token::Comparison(Comparison::LessOrEqual), 2),
            [b'>', b'=', ..] => (Token::Comparison(Comparison::GreaterOrEqual), 2),
            [b'<', ..] => (Token::Comparison(Comparison::Less), 1),
            [b'>', ..] => (Token::Comparison(Comparison::Greater), 1),
            [b'=', ..] => (Token::Comparison(Comparison::Equal), 1),
            [b'+', ..] => (Token::Operator(Operator::Add), 1),
            [b'-', ..] => (Token::Operator(Operator::Subtract), 1),
            [b'*', ..] => (Token::Operator(Operator::Multiply), 1),
            [b'/', ..] => (Token::Operator(Operator::Divide), 1),
            [b'%', ..] => (Token::Operator(Operator::Remainder), 1),
            [b'(', ..] => (Token::Open, 1),
            [b')', ..] => (Token::Close, 1),
            [b',', ..] => (Token::Comma, 1),
            _ => return Err(ExpressionErrorKind::UnexpectedCharacter(first)),
        };
        self.rest = self.rest.split_at(len).1;
        Ok(token)
    }

    /// Takes a text between two quotes, in which a quote is doubled.
    fn quoted(&mut self, quote: char) -> Result<String, ExpressionErrorKind> {
        self.take_char(&[quote]);
        let mut text = String::new();
        loop {
            text.push_str(self.take_while(|char| char != quote));
            self.take_char(&[quote]).ok_or(ExpressionErrorKind::Unterminated)?;
            match self.take_char(&[quote]) {
                Some(doubled) => text.push(doubled),
                None => return Ok(text),
            }
        }
    }

    /// Takes a delimited identifier, in which both brackets are doubled.
    fn bracketed(&mut self) -> Result<String, ExpressionErrorKind> {
        self.take_char(&['[']);
        let mut text = String::new();
        loop {
            text.push_str(self.take_while(|char| !matches!(char, '[' | ']') && !char.is_ascii_control()));
            let next = self.rest.chars().next().ok_or(ExpressionErrorKind::Unterminated)?;
            match (self.take_char(&['[', ']']), self.take_char(&[next])) {
                (Some(bracket), Some(_)) => text.push(bracket),
                (Some(']'), None) => return Ok(text),
                _ => return Err(ExpressionErrorKind::UnexpectedCharacter(next)),
            }
        }
    }

    fn number(&mut self) -> Result<Token, ExpressionErrorKind> {
        let literal = match self.dialect {
            Dialect::Jms => java_number::take(self).map(Literal::Number)?,
            Dialect::Sql => sql_number::take(self)?,
        };
        // Only a keyword may follow without white space, as in `a=1AND b=2`.
        let (following, _) = split_while(self.rest, |char| char.is_alphanumeric() || matches!(char, '_' | '.'));
        if following.is_empty() || Token::of_word(following, self.dialect).is_some() {
            Ok(Token::Literal(literal))
        } else {
            Err(ExpressionErrorKind::MalformedNumber)
        }
    }

    fn selector_word(&mut self) -> Result<Token, ExpressionErrorKind> {
        let is_word_char = |char: char| is_java_letter(char) || char.is_numeric();
        let start = self.rest;
        let first = self.take_while(is_word_char);
        let keyword = Token::of_word(first, Dialect::Jms);
        // In `AND-1` the hyphen is a sign, and in `JMSPriority-1` a subtraction.
        let may_join = |after: &str| keyword.is_none() || after.starts_with(is_java_letter);
        while self.is_text
            && !first.starts_with("JMS")
            && let Some(after) = self.rest.strip_prefix('-').filter(|after| may_join(after))
            && let (word, rest) = split_while(after, is_word_char)
            && !word.is_empty()
            && !rest.starts_with('.')
        {
            self.rest = rest;
        }
        // In `a-b*2` and `9-a-b`, one name would change the order of the operations.
        if self.follows_operator || self.rest.starts_with(['*', '/']) {
            self.rest = start.split_at(first.len()).1;
        }
        let word = start.split_at(start.len() - self.rest.len()).0;
        keyword.filter(|_| word == first).map_or_else(|| self.selector_name(word), Ok)
    }

    fn selector_name(&self, identifier: &str) -> Result<Token, ExpressionErrorKind> {
        Ok(Token::Name(match Name::in_selector(identifier).ok_or(ExpressionErrorKind::UnsupportedField)? {
            Name::Key(key) if self.is_text => Name::Text(key),
            name => name,
        }))
    }

    fn sql_word(&mut self) -> Result<Token, ExpressionErrorKind> {
        let is_word_char = |char: char| char.is_ascii_alphanumeric() || char == '_';
        // Hyphens count, so that `application-properties.to` is refused and not read as a subtraction.
        let (section, after) = split_while(self.rest, |char| char.is_ascii_alphabetic() || matches!(char, '_' | '-'));
        if let Some(field) = after.strip_prefix('.') {
            if !field.starts_with(|char: char| char.is_ascii_alphabetic()) {
                return Err(ExpressionErrorKind::UnsupportedField);
            }
            self.rest = field;
            let name = Name::in_section(section, self.take_while(is_word_char));
            return name.map(Token::Name).ok_or(ExpressionErrorKind::UnsupportedField);
        }
        let word = self.take_while(is_word_char);
        let is_reserved = SQL_RESERVED.iter().any(|reserved| reserved.eq_ignore_ascii_case(word));
        let is_upper_case = !word.contains(|char: char| char.is_ascii_lowercase());
        match Token::of_word(word, Dialect::Sql) {
            Some(token) if is_upper_case => Ok(token),
            Some(_) => Err(ExpressionErrorKind::ReservedWord),
            None if is_reserved && self.rest.trim_ascii_start().starts_with('(') => {
                Err(ExpressionErrorKind::Unsupported("a function other than UTC()"))
            }
            None if is_reserved => Err(ExpressionErrorKind::ReservedWord),
            None if matches!(word, "INF" | "NAN") => Err(ExpressionErrorKind::Unsupported("the constant INF or NAN")),
            None => Ok(Token::Name(Name::key(word))),
        }
    }

    fn take_while(&mut self, predicate: impl Fn(char) -> bool) -> &'a str {
        let (taken, rest) = split_while(self.rest, predicate);
        self.rest = rest;
        taken
    }

    /// Takes the next character if it is one of these.
    fn take_char(&mut self, wanted: &[char]) -> Option<char> {
        let mut chars = self.rest.chars();
        let char = chars.next().filter(|char| wanted.contains(char))?;
        self.rest = chars.as_str();
        Some(char)
    }

    /// Takes a prefix if the text has it.
    fn take_prefix(&mut self, prefix: &str) -> bool {
        self.rest.strip_prefix(prefix).map(|rest| self.rest = rest).is_some()
    }
}

fn split_while(text: &str, predicate: impl Fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(|char| !predicate(char)).unwrap_or(text.len()))
}

/// Approximates `Character.isJavaIdentifierStart`, since the standard library has no tables of Unicode's categories.
fn is_java_letter(char: char) -> bool {
    char.is_alphabetic() || matches!(char, '_' | '$' | '¢'..='¥' | '\u{20a0}'..='\u{20c0}')
}
