//! Checks of what a product says about its devices, and of its ID certificate.

use super::{Device, IdCertificate, MAX_DEVICES, Udi};
use crate::basics::{
    CERTIFICATE_BACKDATE, CERTIFICATE_LIFE, CERTIFICATE_SKEW, MAX_NAME, MAX_TEXT, Millis, Reason, Refusal, inputs,
    invalid, refuse,
};

pub(crate) fn check_udi(udi: &Udi) -> Result<(), Refusal> {
    inputs::text("product id", &udi.pid, MAX_NAME)?;
    inputs::text("serial number", &udi.sn, MAX_NAME)?;
    if udi.pid.is_empty() || udi.sn.is_empty() {
        return Err(invalid("The device identity needs a product id and a serial number.".into()));
    }
    Ok(())
}

/// Checks the additional devices of a product with the device `own`: each may occur only once.
pub(crate) fn check_devices(own: &Udi, devices: &[Device]) -> Result<(), Refusal> {
    if devices.len() > MAX_DEVICES {
        let message = format!("{} further devices; a product has at most {MAX_DEVICES}.", devices.len());
        return Err(refuse(Reason::Limit, message));
    }
    let mut seen = std::collections::BTreeSet::from([own]);
    for device in devices {
        check_udi(&device.udi)?;
        device.host_name.iter().try_for_each(|h| inputs::text("host name", h, MAX_TEXT))?;
        if !seen.insert(&device.udi) {
            return Err(invalid(format!("The device {}:{} is named twice.", device.udi.pid, device.udi.sn)));
        }
    }
    Ok(())
}

/// Checks the dates of a certificate that the leader made for a command with the time `now`: its length and its start.
pub fn check_certificate(certificate: &IdCertificate, now: Millis) -> Result<(), Refusal> {
    let from = certificate.not_before.0;
    let expected = now.0.saturating_sub(CERTIFICATE_BACKDATE);
    let life = certificate.not_after.0.saturating_sub(from);
    if life == 0 || life > CERTIFICATE_LIFE + CERTIFICATE_SKEW || from.abs_diff(expected) > CERTIFICATE_SKEW {
        let message = format!(
            "The ID certificate is dated {from} to {} (ms), which does not fit the time of this request ({} ms).",
            certificate.not_after.0, now.0
        );
        return Err(invalid(message));
    }
    Ok(())
}
