export const SECRET = /(?:password|passphrase|secret|secret\.key|access\.key|keystore\.key|jaas\.config|token)$/i
/** Matches a value that exposes no secret: an empty string or a `${...}` reference. */
const REFERENCE = /^(?:\$\{[^}]*\})?$/

/**
 * Returns a warning if any of the settings given on the command line is a secret, or else null. Other users of the
 * machine can see a command's arguments. `advice` receives the key of the first secret, and returns a sentence that
 * suggests a safer way to pass it.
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
