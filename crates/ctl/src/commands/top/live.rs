//! The view that follows the figures in a terminal: asks a node every few seconds, and obeys keys at once.

use std::{
    io::{self, Write as _},
    sync::mpsc::{Receiver, SyncSender, TryRecvError, sync_channel},
    thread,
    time::{Duration, Instant},
};

use anyhow::Result;
use crossterm::{
    cursor::{Hide, MoveTo, Show},
    event::{self, Event, KeyCode, KeyEvent, KeyEventKind, KeyModifiers},
    execute, queue,
    style::Print,
    terminal::{self, Clear, ClearType, DisableLineWrap, EnableLineWrap, EnterAlternateScreen, LeaveAlternateScreen},
};

use super::{Choice, Figures, screen};
use crate::{client::Client, output::Format, terminal::laid_out};

/// How long a key is waited for before the view looks whether there are new figures.
const LOOK: Duration = Duration::from_millis(100);
/// Longest text to filter by: names have no more letters.
const FILTER_MAX: usize = 255;

/// What is on the screen.
#[derive(Debug, Default)]
struct View {
    choice: Choice,
    /// Whether letters go to the filter.
    is_typing: bool,
    figures: Figures,
    /// Why there are no newer figures.
    failure: Option<String>,
}

/// What a key has asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wish {
    /// Nothing, or nothing that other figures are needed for.
    None,
    /// Other queues, or in another order.
    Other,
    /// The end.
    Quit,
}

/// Shows the figures until the user quits.
pub(super) fn run(client: &Client, choice: Choice, every: u64) -> Result<()> {
    // The first look is made before the screen changes, so that a refusal is told as for any other command.
    let figures = Figures::of(client, &choice)?;
    let (questions, answers) = ask_in_background(client.clone());
    let mut view = View { choice, figures, ..View::default() };
    let _screen = Screen::enter()?;
    let (mut asked_at, mut is_asking, mut is_stale) = (Instant::now(), false, false);
    view.draw()?;
    loop {
        match answers.try_recv() {
            Ok(answer) => {
                is_asking = false;
                view.take(answer);
                view.draw()?;
            }
            Err(TryRecvError::Empty) => {}
            Err(TryRecvError::Disconnected) => anyhow::bail!("the thread that polls the node has ended"),
        }
        if !is_asking && (is_stale || asked_at.elapsed() >= Duration::from_secs(every)) {
            questions.send(view.choice.clone())?;
            (asked_at, is_asking, is_stale) = (Instant::now(), true, false);
        }
        if !event::poll(LOOK)? {
            continue;
        }
        if let Event::Key(key) = event::read()? {
            match view.press(key) {
                Wish::None => {}
                Wish::Other => is_stale = true,
                Wish::Quit => return Ok(()),
            }
        }
        view.draw()?;
    }
}

/// Starts a thread that asks the node, so that keys are obeyed while it does not answer. It has one question at a time,
/// and ends with the process, or when nobody asks any more.
fn ask_in_background(client: Client) -> (SyncSender<Choice>, Receiver<Result<Figures>>) {
    let (questions, asked) = sync_channel::<Choice>(1);
    let (answer, answers) = sync_channel(1);
    thread::spawn(move || {
        while let Ok(choice) = asked.recv() {
            if answer.send(Figures::of(&client, &choice)).is_err() {
                return;
            }
        }
    });
    (questions, answers)
}

impl View {
    fn take(&mut self, answer: Result<Figures>) {
        match answer {
            Ok(figures) => (self.figures, self.failure) = (figures, None),
            Err(error) => self.failure = Some(format!("{error:#}")),
        }
    }

    /// Does what a key says.
    fn press(&mut self, key: KeyEvent) -> Wish {
        if key.kind == KeyEventKind::Release {
            return Wish::None;
        }
        let is_control = key.modifiers.contains(KeyModifiers::CONTROL);
        match key.code {
            KeyCode::Char('c' | 'd') if is_control => return Wish::Quit,
            code if self.is_typing => return self.type_in(code),
            KeyCode::Char('q') | KeyCode::Esc => return Wish::Quit,
            KeyCode::Char('s') => self.choice.order = self.choice.order.next(),
            KeyCode::Char('/' | 'f') => {
                self.is_typing = true;
                return Wish::None;
            }
            _ => return Wish::None,
        }
        Wish::Other
    }

    fn type_in(&mut self, code: KeyCode) -> Wish {
        match code {
            KeyCode::Enter => {
                self.is_typing = false;
                return Wish::None;
            }
            KeyCode::Esc => {
                self.is_typing = false;
                self.choice.filter.clear();
            }
            KeyCode::Backspace => {
                self.choice.filter.pop();
            }
            KeyCode::Char(letter) if self.choice.filter.chars().count() < FILTER_MAX => self.choice.filter.push(letter),
            _ => return Wish::None,
        }
        Wish::Other
    }

    /// Returns the lines that fit into a screen of that height: the keys, or what is typed, come last.
    fn lines(&self, height: usize) -> Vec<String> {
        let keys = match (&self.failure, self.is_typing) {
            (_, true) => format!("filter: {}_   (Enter: done, Esc: all queues)", self.choice.filter),
            (Some(why), false) => format!("these statistics are stale: {why}   (q: quit)"),
            (None, false) => "q: quit   s: change sort order   /: filter by name".to_owned(),
        };
        let text = screen::text(&self.figures, &self.choice, Format::Table);
        let lines = text.lines().take(height.saturating_sub(1)).map(laid_out);
        lines.chain([crate::terminal::visible(&keys)]).collect()
    }

    fn draw(&self) -> io::Result<()> {
        let (_, height) = terminal::size()?;
        let mut out = io::stdout().lock();
        queue!(out, MoveTo(0, 0))?;
        for (at, line) in self.lines(usize::from(height)).iter().enumerate() {
            if at > 0 {
                queue!(out, Print("\r\n"))?;
            }
            queue!(out, Print(line), Clear(ClearType::UntilNewLine))?;
        }
        queue!(out, Clear(ClearType::FromCursorDown))?;
        out.flush()
    }
}

/// A terminal that shows the view, and gets back what it had before when this is dropped.
struct Screen;

impl Screen {
    fn enter() -> io::Result<Self> {
        terminal::enable_raw_mode()?;
        let screen = Screen;
        // Long lines are cut at the edge: names come last in them.
        execute!(io::stdout(), EnterAlternateScreen, DisableLineWrap, Hide)?;
        Ok(screen)
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        execute!(io::stdout(), Show, EnableLineWrap, LeaveAlternateScreen).ok();
        terminal::disable_raw_mode().ok();
    }
}

#[cfg(test)]
mod tests {
    use super::{super::Order, *};

    fn press(view: &mut View, code: KeyCode) -> Wish {
        view.press(KeyEvent::new(code, KeyModifiers::NONE))
    }

    #[test]
    fn keys_sort_filter_and_quit() {
        let mut view = View::default();
        assert_eq!(press(&mut view, KeyCode::Char('s')), Wish::Other);
        assert_eq!(view.choice.order, Order::Unacknowledged);
        assert_eq!(press(&mut view, KeyCode::Char('/')), Wish::None);
        for letter in ['q', 's', 'x'] {
            assert_eq!(press(&mut view, KeyCode::Char(letter)), Wish::Other);
        }
        press(&mut view, KeyCode::Backspace);
        assert_eq!(view.choice.filter, "qs", "letters are no orders while a filter is typed");
        assert!(view.lines(50).last().unwrap().starts_with("filter: qs_"));
        press(&mut view, KeyCode::Enter);
        assert_eq!(press(&mut view, KeyCode::Char('q')), Wish::Quit);
        press(&mut view, KeyCode::Char('/'));
        assert_eq!((press(&mut view, KeyCode::Esc), view.choice.filter.as_str()), (Wish::Other, ""));
        assert_eq!(view.press(KeyEvent::new(KeyCode::Char('c'), KeyModifiers::CONTROL)), Wish::Quit);
    }

    #[test]
    fn the_screen_is_full_and_the_last_line_says_what_is_wrong() {
        let mut view = View::default();
        view.take(Err(anyhow::anyhow!("no\u{1b}[2J answer")));
        let lines = view.lines(4);
        assert_eq!(
            (lines.len(), lines[3].as_str()),
            (4, "these statistics are stale: no\\u001b[2J answer   (q: quit)")
        );
        view.take(Ok(Figures::default()));
        assert!(view.lines(4)[3].starts_with("q: quit"));
    }
}
