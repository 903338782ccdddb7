const SECRET = /(?:password|passphrase|secret|secret\.key|access\.key|keystore\.key|jaas\.config|token)$/i
/** A value that is empty, or refers to the secret. */
const REFERENCE = /^(?:\$\{[^}]*\})?$/

/**
 * The warning about secrets in arguments of this process, which all users of the machine can see; null if there are none. `advice` returns a sentence that says
 * what to do instead. It gets the first setting with a secret.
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
