const PUBLIC_KEY =
  /(^|\.)(ms|bytes|size|max|class|type|mode|converter|transforms|topics?|prefix|list|format|enabled?|tolerance|file)$/
const SECRET_KEY =
  /(?:password|passphrase|secret|(?:secret|access|account|keystore|private|api)[._-]?key|jaas\.config|token|credentials|user\.info)$/i
const SECRET_VALUES = [
  // Matches `://user:password@`. Digits followed by a separator are a port, not a password.
  /:\/\/[^:/?#@\s[]*:(?!\d+[/?,;])[^@\s]+@/,
  /^jdbc:oracle:\w+:[^/@\s]+\/[^@\s]+@/,
  /(?:password|passwd|pwd|secret|token|(?:access|account|api)[_-]?key)=[^&;,\s"']/i,
  /(?:password|secret)=["'][^\s"']/i,
  /authorization\W+(?:basic|bearer) [^\s"']/i,
]
/** A reference that the worker resolves with a config provider. */
const REFERENCE = /\$\{[^${}]*\}/g

/** Whether a connector setting is known to be safe to print. Any other setting may contain a secret. */
export function isPublicSetting(key: string): boolean {
  return PUBLIC_KEY.test(key)
}

/** Whether a value is known to contain a literal secret, as opposed to a config provider reference. */
export function isSecretSetting(key: string, value: string): boolean {
  const literal = value.replaceAll(REFERENCE, ' ')
  return (
    SECRET_VALUES.some((pattern) => pattern.test(literal)) ||
    (SECRET_KEY.test(key) && literal === value && value !== '')
  )
}
