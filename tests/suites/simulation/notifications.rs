//! A syslog server on the products' host, as a notification channel.

use crate::world::{CLIENT_HOST, REPORT_LIMIT, World, note, spawn};
use anyhow::{Result, ensure};
use std::cell::RefCell;
use std::rc::Rc;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::TcpListener;

/// The messages that have arrived.
#[derive(Clone, Default)]
pub struct Channel(Rc<RefCell<Vec<String>>>);

impl Channel {
    pub async fn add(&self, world: &World) -> Result<()> {
        let address = format!("10.0.0.{CLIENT_HOST}:514");
        let listener = TcpListener::bind(&address).await?;
        let channel = self.clone();
        spawn(async move {
            loop {
                let mut lines = BufReader::new(listener.accept().await?.0).lines();
                let channel = channel.clone();
                spawn(async move {
                    while let Ok(Some(line)) = lines.next_line().await {
                        note(format!("notification: {line}"));
                        channel.0.borrow_mut().push(line);
                    }
                    Ok(())
                });
            }
        });
        world.need_active().await?.run(&format!("notification set ops syslog+tcp://{address}")).await.map(drop)
    }

    /// Waits until `count` messages contain `text`, and fails if more do.
    pub async fn expect(&self, world: &World, count: usize, text: &str) -> Result<()> {
        let found = || self.0.borrow().iter().filter(|line| line.contains(text)).count();
        world.eventually("the notification", REPORT_LIMIT, async || Ok(found() >= count)).await?;
        ensure!(found() == count, "{} notifications have this text", found());
        Ok(())
    }
}
