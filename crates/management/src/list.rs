//! What the query of a request asks of a list: its order, one page of it, names that match, some fields only.

pub(crate) mod columns;
mod stream;

use axum::{
    extract::{FromRequestParts, Query},
    http::{StatusCode, request::Parts},
    response::Response,
};
use patterns::Expression;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use self::columns::{Columns, field_path};
use crate::{
    name_filter::NameFilter,
    outcome::{Failure, Outcome},
    statistics::Ranges,
};

/// Items on a page, unless the request says how many.
const PAGE_ITEMS: usize = 100;
/// Most items on a page.
const PAGE_ITEMS_MAX: usize = 500;
/// Longest expression for names, in characters, as in RabbitMQ.
const EXPRESSION_MAX: usize = 1024;

/// What a request asks of the list that answers it.
#[derive(Clone, Debug, Default)]
pub(crate) struct ListQuery {
    /// The fields that the items are to have.
    pub(crate) columns: Option<Columns>,
    /// The field by which the list is ordered, as a path. Without it: by vhost and name.
    pub(crate) sort: Option<Vec<String>>,
    /// Whether the order is turned round.
    pub(crate) is_reversed: bool,
    /// The page that is wanted. Without it: the whole list.
    pub(crate) page: Option<Page>,
    /// The samples of the past that are wanted.
    pub(crate) ranges: Ranges,
    /// Whether the items are wanted without figures, which is quicker.
    pub(crate) has_no_stats: bool,
    /// Whether they are wanted without figures but for the numbers of messages.
    pub(crate) has_totals: bool,
}

/// One page of a list.
#[derive(Clone, Debug)]
pub(crate) struct Page {
    number: usize,
    size: usize,
    names: Names,
}

/// What a page says about the list that it is a part of.
#[derive(Clone, Copy, Debug)]
struct PageCounts {
    number: usize,
    size: usize,
    total: usize,
    filtered: usize,
}

/// Returns the vhost and the name of a row, by which lists are ordered.
pub(crate) type NamesOf<R> = fn(&R) -> [&[u8]; 2];

/// The names that a page is to have.
#[derive(Clone, Debug)]
pub(crate) enum Names {
    /// All.
    All,
    /// Those that contain this text, in lower case.
    Containing(String),
    /// Those that match.
    Like(Box<Expression>),
}

impl ListQuery {
    /// Answers with a list whose items are all there.
    ///
    /// # Errors
    /// When there is no such page.
    pub(crate) fn answer(&self, items: Vec<Value>) -> Outcome {
        self.answer_rows(items, names_of, |item, _| item.clone())
    }

    /// Answers with a list that is never cut into pages.
    pub(crate) fn answer_whole(&self, items: Vec<Value>) -> Outcome {
        self.without_page().answer(items)
    }

    /// Returns the query for a list that is never cut into pages.
    pub(crate) fn without_page(&self) -> Self {
        ListQuery { page: None, ..self.clone() }
    }

    /// Answers with a list whose items `show` makes from its rows, one at a time and with the samples that it is given.
    ///
    /// # Errors
    /// When there is no such page, or matching the names takes too long.
    pub(crate) fn answer_rows<R: Send + 'static>(
        &self,
        mut rows: Vec<R>,
        names: NamesOf<R>,
        show: impl Fn(&R, &Ranges) -> Value + Send + 'static,
    ) -> Outcome {
        let total = rows.len();
        match self.page.as_ref().map(Page::names) {
            Some(wanted @ Names::Like(_)) => {
                rows = NameFilter::new(|name: &[u8]| wanted.have(name)).select(rows, |row| names(row)[1])?;
            }
            Some(wanted) => rows.retain(|row| wanted.have(names(row)[1])),
            None => {}
        }
        rows.sort_by(|one, other| names(one).cmp(&names(other)));
        if let Some(path) = &self.sort {
            let needs_samples = path.iter().any(|name| name == "avg" || name == "avg_rate");
            let ranges = if needs_samples { self.ranges } else { Ranges::default() };
            rows.sort_by_cached_key(|row| SortKey::of(&show(row, &ranges), path));
        }
        if self.is_reversed {
            rows.reverse();
        }
        let (filtered, ranges) = (rows.len(), self.ranges);
        let cut = self.page.as_ref().map_or(Ok(0..filtered), |page| page.cut(filtered))?;
        let items = rows.into_iter().skip(cut.start).take(cut.len()).map(move |row| show(&row, &ranges));
        Ok(match &self.page {
            Some(page) => self.answer_page(page, total, filtered, items),
            None => self.answer_in_order(items),
        })
    }

    /// Answers with a whole list whose items are in order already.
    pub(crate) fn answer_in_order(&self, items: impl Iterator<Item = Value> + Send + 'static) -> Response {
        stream::answer(self, Box::new(items), None)
    }

    /// Answers with the items of one page: of how many, and of how many whose names match.
    pub(crate) fn answer_page(
        &self,
        page: &Page,
        total: usize,
        filtered: usize,
        items: impl Iterator<Item = Value> + Send + 'static,
    ) -> Response {
        let counts = PageCounts { number: page.number, size: page.size, total, filtered };
        stream::answer(self, Box::new(items), Some(counts))
    }

    /// Leaves fields out that were not asked for.
    pub(crate) fn choose_all(&self, items: Vec<Value>) -> Vec<Value> {
        match &self.columns {
            Some(columns) => items.into_iter().map(|item| columns.choose(item)).collect(),
            None => items,
        }
    }
}

/// Returns the vhost and the name of an item; what it lacks is empty.
pub(crate) fn names_of(item: &Value) -> [&[u8]; 2] {
    ["vhost", "name"].map(|field| item[field].as_str().unwrap_or_default().as_bytes())
}

impl Page {
    /// Returns the names that the page is to have.
    pub(crate) fn names(&self) -> &Names {
        &self.names
    }

    /// Returns which of so many items are on the page.
    ///
    /// # Errors
    /// When the page lies beyond them.
    pub(crate) fn cut(&self, items: usize) -> Result<std::ops::Range<usize>, Failure> {
        let start = (self.number - 1).saturating_mul(self.size);
        if start > items {
            let (page, size) = (self.number, self.size);
            let why = format!("Page out of range, page: {page} page size: {size}, len: {items}");
            return Err(Failure::of(StatusCode::BAD_REQUEST, "page_out_of_range", why));
        }
        Ok(start..items.min(start + self.size))
    }
}

impl Names {
    /// Returns whether a name is one of them.
    pub(crate) fn have(&self, name: &[u8]) -> bool {
        match self {
            Names::All => true,
            Names::Containing(part) => String::from_utf8_lossy(name).to_lowercase().contains(part.as_str()),
            Names::Like(expression) => expression.matches(name),
        }
    }
}

/// A value by which lists are ordered, in the order of RabbitMQ: numbers, then nothing and truths, then text. What is
/// absent counts as zero.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum SortKey {
    /// A number.
    Number(f64),
    /// Nothing, or a truth value.
    Word(String),
    /// A text.
    Text(String),
}

impl Eq for SortKey {}

impl Ord for SortKey {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        match (self, other) {
            (SortKey::Number(one), SortKey::Number(other)) => one.total_cmp(other),
            (SortKey::Word(one), SortKey::Word(other)) | (SortKey::Text(one), SortKey::Text(other)) => one.cmp(other),
            _ => self.rank().cmp(&other.rank()),
        }
    }
}

impl PartialOrd for SortKey {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl SortKey {
    /// The place of its kind among the others.
    fn rank(&self) -> u8 {
        match self {
            SortKey::Number(_) => 0,
            SortKey::Word(_) => 1,
            SortKey::Text(_) => 2,
        }
    }

    /// Returns the key of a field, given the path to it.
    pub(crate) fn of(item: &Value, path: &[impl AsRef<str>]) -> Self {
        let field = path.iter().try_fold(item, |value, name| value.get(name.as_ref()));
        match field {
            None | Some(Value::Array(_) | Value::Object(_)) => SortKey::Number(0.0),
            Some(Value::Number(number)) => SortKey::Number(number.as_f64().unwrap_or_default()),
            Some(Value::String(text)) => SortKey::Text(text.clone()),
            Some(word @ (Value::Null | Value::Bool(_))) => SortKey::Word(word.to_string()),
        }
    }
}

impl<S: Sync> FromRequestParts<S> for ListQuery {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, Failure> {
        let query = Query::<Vec<(String, String)>>::try_from_uri(&parts.uri);
        let Query(pairs) = query.map_err(|error| Failure::bad_request(error.body_text()))?;
        ListQuery::read(&pairs)
    }
}

impl ListQuery {
    /// Reads the query of a request that another node has got.
    pub(crate) fn parse(text: &str) -> Result<Self, Failure> {
        let uri = format!("/?{text}").parse().map_err(|_| Failure::bad_request("the query string is malformed"))?;
        let query = Query::<Vec<(String, String)>>::try_from_uri(&uri);
        ListQuery::read(&query.map_err(|error| Failure::bad_request(error.body_text()))?.0)
    }

    /// Reads the pairs of a query. What is not known is passed over.
    fn read(pairs: &[(String, String)]) -> Result<Self, Failure> {
        let get = |key: &str| pairs.iter().find(|(name, _)| name == key).map(|(_, value)| value.as_str());
        let is_true = |key: &str| get(key) == Some("true");
        Ok(ListQuery {
            columns: Columns::parse(get("columns").unwrap_or_default())?,
            sort: Some(field_path("sort", get("sort").unwrap_or_default())?).filter(|path| !path.is_empty()),
            is_reversed: is_true("sort_reverse"),
            page: page(get)?,
            ranges: Ranges::read(get)
                .map_err(|why| Failure::of(StatusCode::BAD_REQUEST, "invalid_range_parameters", why))?,
            has_no_stats: is_true("disable_stats"),
            has_totals: is_true("enable_queue_totals"),
        })
    }
}

fn page<'a>(get: impl Fn(&str) -> Option<&'a str>) -> Result<Option<Page>, Failure> {
    let number = |key| get(key).map(str::parse::<i64>).transpose();
    let (Ok(page), Ok(size)) = (number("page"), number("page_size")) else {
        return Err(Failure::bad_request("Pagination parameters are invalid"));
    };
    let Some(page) = page else { return Ok(None) };
    let positive = |number: i64| usize::try_from(number).ok().filter(|number| *number > 0);
    let items = size.map_or(Some(PAGE_ITEMS), |size| positive(size).filter(|size| *size <= PAGE_ITEMS_MAX));
    let (Some(number), Some(items)) = (positive(page), items) else {
        let size = size.map_or_else(|| "undefined".to_owned(), |size| size.to_string());
        let why = format!("Invalid pagination parameters: page number {page}, page size {size}");
        return Err(Failure::of(StatusCode::BAD_REQUEST, "invalid_pagination_parameters", why));
    };
    let names = match get("name").filter(|text| !text.is_empty()) {
        None => Names::All,
        Some(text) if get("use_regex") == Some("true") => Names::Like(Box::new(expression(text)?)),
        Some(text) => Names::Containing(text.to_lowercase()),
    };
    Ok(Some(Page { number, size: items, names }))
}

fn expression(text: &str) -> Result<Expression, Failure> {
    if text.chars().count() > EXPRESSION_MAX {
        return Err(Failure::bad_request(format!("the expression has more than {EXPRESSION_MAX} characters")));
    }
    // Look-around is matched by an automaton that does not take the flag.
    let caseless = if patterns::has_look_around(text) { text.to_owned() } else { format!("(?i){text}") };
    Expression::new(&caseless).map_err(|why| Failure::bad_request(format!("not a regular expression: {why}")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn query(text: &str) -> Result<ListQuery, Failure> {
        let uri = format!("http://x/?{text}").parse().unwrap();
        ListQuery::read(&Query::<Vec<(String, String)>>::try_from_uri(&uri).unwrap())
    }

    async fn names(query: &ListQuery, items: &[Value]) -> Value {
        let answer = query.answer(items.to_vec()).unwrap();
        let body = axum::body::to_bytes(answer.into_body(), usize::MAX).await.unwrap();
        let answer: Value = serde_json::from_slice(&body).unwrap();
        let items = answer.get("items").unwrap_or(&answer).as_array().unwrap().clone();
        items.into_iter().map(|item| item["name"].clone()).collect()
    }

    #[tokio::test]
    async fn lists_have_the_order_and_the_page_that_is_asked_for() {
        let item =
            |vhost: &str, name: &str, messages: Value| json!({"vhost": vhost, "name": name, "messages": messages});
        let items = [
            item("b", "Two", json!(7)),
            item("a", "two", json!(12)),
            item("a", "one", json!(null)),
            json!({"vhost": "a", "name": "none"}),
        ];
        for (text, expected) in [
            ("", json!(["none", "one", "two", "Two"])),
            ("sort=name", json!(["Two", "none", "one", "two"])),
            ("sort=messages", json!(["none", "Two", "two", "one"])),
            ("sort=messages&sort_reverse=true", json!(["one", "two", "Two", "none"])),
            ("page=1&page_size=3", json!(["none", "one", "two"])),
            ("page=2&page_size=3", json!(["Two"])),
            ("page=1&name=TW", json!(["two", "Two"])),
            ("page=1&name=^t.o&use_regex=true", json!(["two", "Two"])),
            ("name=one", json!(["none", "one", "two", "Two"])),
            ("page=2&page_size=4", json!([])),
        ] {
            assert_eq!(names(&query(text).unwrap(), &items).await, expected, "{text}");
        }
        assert!(query("page=3&page_size=4").unwrap().answer(items.to_vec()).is_err());
    }

    #[test]
    fn pages_that_cannot_be_are_refused() {
        for text in [
            "page=0",
            "page=-1",
            "page=1&page_size=0",
            "page=1&page_size=501",
            "page=x",
            "page=1&name=(&use_regex=true",
        ] {
            assert_eq!(query(text).unwrap_err().status, StatusCode::BAD_REQUEST, "{text}");
        }
        assert!(query("page_size=7&pagination=true").unwrap().page.is_none());
    }
}
