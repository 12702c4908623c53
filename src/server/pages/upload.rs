//! Small uploaded files. They stay in memory, because some contain keys, and are cleared after use.

use super::App;
use super::view::{Viewer, see_other};
use super::views;
use axum::extract::multipart::{Multipart, MultipartError};
use axum::extract::{FromRequest, Request};
use axum::response::Response;
use http::StatusCode;
use net::{AdminError, Kind};
use std::sync::Arc;
use std::time::Duration;
use web::fields::Entered;
use zeroize::Zeroizing;

/// The timeout for a form with small files.
const PATIENCE: Duration = Duration::from_secs(30);

/// A form with files from a signed-in user. Its route limits the size.
pub struct Uploaded {
    pub viewer: Viewer,
    fields: Vec<Field>,
}

/// The name of a field, the name of its file, and its content.
type Field = (String, String, Zeroizing<Vec<u8>>);

impl FromRequest<Arc<App>> for Uploaded {
    type Rejection = Response;

    async fn from_request(request: Request, app: &Arc<App>) -> Result<Self, Response> {
        // The session check has added it.
        let viewer = request.extensions().get::<Viewer>().cloned();
        let Some(viewer) = viewer else { return Err(see_other("/sign-in")) };
        let again = "Go back and try again with smaller files.";
        let unreadable = |status| views::problem(status, "The form could not be read", again);
        let upload = Multipart::from_request(request, app).await.map_err(|error| unreadable(error.status()))?;
        match tokio::time::timeout(PATIENCE, fields(upload)).await {
            Ok(Ok(fields)) => Ok(Self { viewer, fields }),
            Ok(Err(error)) => Err(unreadable(error.status())),
            Err(_) => Err(unreadable(StatusCode::REQUEST_TIMEOUT)),
        }
    }
}

async fn fields(mut upload: Multipart) -> Result<Vec<Field>, MultipartError> {
    let mut fields = Vec::new();
    while let Some(field) = upload.next_field().await? {
        let name = field.name().unwrap_or_default().to_owned();
        fields.push((
            name,
            field.file_name().unwrap_or_default().to_owned(),
            Zeroizing::new(field.bytes().await?.into()),
        ));
    }
    Ok(fields)
}

/// The text of a request or response file.
pub fn signed(file: &[u8]) -> Result<String, AdminError> {
    input::text::signed(file)
        .map_err(|why| AdminError::new(Kind::Invalid, "the file could not be read").because(why.to_string()).at("file"))
}

impl Uploaded {
    /// The fields without the files, to show the form again.
    pub fn refused(&self, error: AdminError) -> Entered {
        // A file is not shown again, but its field tells which form was sent.
        let entered = |(name, file, content): &Field| {
            let text = if file.is_empty() { String::from_utf8_lossy(content).into_owned() } else { String::new() };
            (name.clone(), text)
        };
        Entered::refused(self.fields.iter().map(entered).collect(), error)
    }

    /// The content of a field or a file, or nothing if it does not exist.
    pub fn get(&self, name: &str) -> &[u8] {
        self.fields.iter().find(|(known, ..)| known == name).map_or(&[], |(.., content)| content)
    }

    /// The name and the content of each chosen file.
    pub fn files(&self) -> impl Iterator<Item = (&str, &[u8])> {
        self.fields
            .iter()
            .filter(|(_, file, _)| !file.is_empty())
            .map(|(_, file, content)| (file.as_str(), content.as_slice()))
    }

    /// # Errors
    /// When the field is not text.
    pub fn text(&self, name: &str, what: &str) -> Result<&str, AdminError> {
        std::str::from_utf8(self.get(name))
            .map_err(|_| AdminError::new(Kind::Invalid, format!("{what} is not valid text")))
    }
}
