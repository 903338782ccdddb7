const SECRET = /(?:password|passphrase|secret|secret\.key|access\.key|keystore\.key|jaas\.config|token)$/i
/** Matches a value that exposes no secret: an empty string or a `${...}` reference. */
const REFERENCE = /^(?:\$\{[^}]*\})?$/

/**
 * Returns a warning if the command line contains secrets, which all users of the machine can see, or else null.
 * `advice` receives the first such setting and returns a sentence that suggests an alternative.
 */
export function exposedSecrets(
  flag: string,
  settings: readonly { readonly key: string; readonly value: string }[],
  advice: (key: string) => string,
): string | null {
  const secret = settings.filter(({ key, value }) => SECRET.test(key) && !REFERENCE.test(value.trim()))
  const keys = [...new Set(secret.map(({ key }) => key))]
  const [first] = keys
  if (first === undefined) return null
  return `${flag} ${keys.join(', ')}: other users of this machine can see the arguments of a command. ${advice(first)}`
}
