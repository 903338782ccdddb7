#!/bin/sh
# Starts Alertmanager with the receiver in ALERT_URL, because its configuration file cannot read variables.
set -eu

quoted() { printf "'%s'" "$(printf %s "$1" | sed "s/'/''/g")"; }

# The password is taken literally. It may contain any character, because the URL is split from its end.
email() {
  recipient=${1##*/} server=${1%/*} login='require_tls: false'
  sender=$recipient
  case $server in *@*)
    account=${server%@*}
    user=${account%%:*}
    login="require_tls: true, auth_username: $(quoted "$user"), auth_password: $(quoted "${account#*:}")"
    case $user in *@*) sender=$user ;; esac
    ;;
  esac
  printf 'email_configs: [{ to: %s, from: %s, smarthost: %s, %s, send_resolved: true }]' \
    "$(quoted "$recipient")" "$(quoted "$sender")" "$(quoted "${server##*@}")" "$login"
}

case ${ALERT_URL:-} in
  http://?* | https://?*) receiver="webhook_configs: [{ url: $(quoted "$ALERT_URL") }]" ;;
  smtp://?*:[0-9]*/?*@?*) receiver=$(email "${ALERT_URL#smtp://}") ;;
  '')
    receiver=
    echo 'ALERT_URL is not set, so nobody is notified of alerts.' >&2
    ;;
  *)
    echo 'ALERT_URL must be https://HOST/PATH for a webhook, or smtp://USER:PASSWORD@HOST:PORT/RECIPIENT for e-mail.' >&2
    exit 2
    ;;
esac

umask 077
config=${TMPDIR:-/tmp}/alertmanager.yaml
cat >"$config" <<CONFIG
route: { receiver: operator, group_by: [alertname], group_wait: 10s, group_interval: 1m, repeat_interval: 4h }
receivers:
  - name: operator
    $receiver
CONFIG
exec alertmanager --config.file="$config" --cluster.listen-address= "$@"
