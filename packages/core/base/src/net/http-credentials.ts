/** The credentials in an `Authorization` header. */
export type HttpCredentials =
  | { readonly scheme: 'basic'; readonly user: string; readonly password: string }
  | { readonly scheme: 'bearer'; readonly token: string }
  | { readonly scheme: 'other'; readonly name: string }

/** The `WWW-Authenticate` header of a response to an unauthenticated client. */
export const HTTP_CHALLENGE = 'Basic realm="millrace", charset="UTF-8"'

/**
 * Parses an `Authorization` header. Returns null if it is missing or has no credentials. `fromBase64` must decode to
 * UTF-8 text.
 */
export function readHttpCredentials(
  header: string | undefined,
  fromBase64: (text: string) => string,
): HttpCredentials | null {
  const [name = '', credentials = ''] = (header ?? '').split(' ')
  if (credentials === '') return null
  const scheme = name.toLowerCase()
  if (scheme === 'bearer') return { scheme, token: credentials }
  if (scheme !== 'basic') return { scheme: 'other', name: name.slice(0, 50) }
  const text = fromBase64(credentials)
  const end = text.indexOf(':')
  return end < 0
    ? { scheme, user: '', password: '' }
    : { scheme, user: text.slice(0, end), password: text.slice(end + 1) }
}

/**
 * Returns the `user:password` in a URL, or null if it has none. Decodes `%XX` escapes. Any other `%` is taken
 * literally, because users often forget to write it as `%25`.
 */
export function credentialsInUrl({
  username,
  password,
}: {
  readonly username: string
  readonly password: string
}): string | null {
  return username === '' ? null : `${percentDecode(username)}:${percentDecode(password)}`
}

function percentDecode(text: string): string {
  return text.replaceAll(/(?:%[0-9a-f]{2})+/gi, (escapes) => {
    try {
      return decodeURIComponent(escapes)
    } catch {
      return escapes
    }
  })
}
