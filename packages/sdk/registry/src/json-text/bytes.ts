/**
 * Converts a JSON value to bytes. Accepts `{"base64": "…"}`, or a string in the given `encoding`. Any other value is
 * returned unchanged.
 */
export function parseBytes(json: unknown, encoding: 'latin1' | 'base64'): unknown {
  const { base64 } = (json ?? {}) as { readonly base64?: unknown }
  const [text, form] = typeof base64 === 'string' ? [base64, 'base64' as const] : [json, encoding]
  if (typeof text !== 'string') return json
  const bytes = Buffer.from(text, form)
  // Check the round trip, because `Buffer.from` silently drops or changes invalid characters.
  const isWhole = form === 'latin1' ? bytes.toString('latin1') === text : sameBase64(bytes, text)
  return isWhole ? bytes : json
}

function sameBase64(bytes: Buffer, text: string): boolean {
  const plain = text.replaceAll('-', '+').replaceAll('_', '/').replace(/=+$/, '')
  return bytes.toString('base64').replace(/=+$/, '') === plain
}
