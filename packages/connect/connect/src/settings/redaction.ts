/** The placeholder for a secret in responses and errors, as in Kafka. */
export const HIDDEN = '[hidden]'

/** Recognizes secret settings by name, for keys without a declared type. */
const SECRET_NAME =
  /(?:password|passphrase|secret|secret\.key|access\.key|keystore\.key|jaas\.config|token|credentials|user\.info)$/i

export function hasSecretName(key: string): boolean {
  return SECRET_NAME.test(key)
}

/**
 * Whether a value consists of references to secrets, such as `${file:/etc/secrets.properties:password}`, with only
 * punctuation between them.
 */
export function isReference(value: string): boolean {
  const parts = value.split('}')
  const last = parts.pop() ?? ''
  const rest = parts.map((part) => (part.includes('${') ? part.slice(0, part.indexOf('${')) : `${part}}`))
  return parts.length > 0 && /^[^\p{L}\p{N}]*$/u.test(rest.join('') + last)
}

const LOGIN = /:\/\/[^:/?#@\s]*:/g
const PARAMETER = /(?:password|passwd|secret|token)=([^&;,\s]+)/dgi

/**
 * Matches the start of a URL, such as `https://…`, `jdbc:…` or `postgresql:shop?user=…`. A value may contain several
 * URLs.
 */
const URL_START = /:\/\/|^[a-z][a-z\d+.-]*:\S/i

/** Returns the positions of the passwords in a text's URLs, both before the host and in parameters. */
function passwordRanges(text: string): readonly (readonly [start: number, end: number])[] {
  if (!URL_START.test(text)) return []
  const logins = [...text.matchAll(LOGIN)].flatMap(({ index, 0: { length } }) => {
    const start = index + length
    const next = text.indexOf('://', start)
    const end = start + text.slice(start, next < 0 ? undefined : next).lastIndexOf('@')
    // Digits before a slash are a port and not a password.
    return end <= start || /^\d+[/?]/.test(text.slice(start, end)) ? [] : [[start, end] as const]
  })
  const parameters = [...text.matchAll(PARAMETER)].map(({ indices }) => indices?.[1] as [number, number])
  const inOrder = [...logins, ...parameters].toSorted(([one], [other]) => one - other)
  return inOrder.filter(([start], at) => at === 0 || start >= (inOrder[at - 1]?.[1] ?? 0))
}

/** Redacts the passwords of all URLs in the text. */
export function withoutPasswords(text: string): string {
  let [shown, end] = ['', 0]
  for (const [start, next] of passwordRanges(text)) {
    const isHidden = !isReference(text.slice(start, next))
    shown += text.slice(end, start) + (isHidden ? HIDDEN : text.slice(start, next))
    end = next
  }
  return shown + text.slice(end)
}

/**
 * Replaces each `[hidden]` in an edited value with the corresponding secret from `before`. Returns null if that secret
 * cannot be determined.
 */
export function restoreSecrets(value: string, before: string | undefined): string | null {
  if (!value.includes(HIDDEN) || value === before) return value
  if (before === undefined) return null
  if (value === HIDDEN) return before
  const secrets = passwordRanges(before)
    .map(([start, end]) => before.slice(start, end))
    .filter((secret) => !isReference(secret))
  const parts = value.split(HIDDEN)
  if (parts.length !== secrets.length + 1) return null
  return parts.map((part, at) => part + (secrets[at] ?? '')).join('')
}
