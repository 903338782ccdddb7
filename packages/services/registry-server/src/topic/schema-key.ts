/** The key of a record of `_schemas`, with its members in the order in which Confluent's registry writes them. */
export type SchemaKey =
  | { readonly keytype: 'SCHEMA'; readonly subject: string; readonly version: number; readonly magic: 1 }
  | { readonly keytype: SubjectKeyType; readonly subject: string | null; readonly magic: 0 }
  | { readonly keytype: 'CONTEXT'; readonly tenant: string; readonly context: string; readonly magic: 0 }
  | { readonly keytype: 'NOOP'; readonly context?: string; readonly restores?: true; readonly magic: 0 }

type SubjectKeyType = 'CONFIG' | 'MODE' | 'DELETE_SUBJECT' | 'CLEAR_SUBJECT'

const OF_SUBJECT: readonly string[] = ['CONFIG', 'MODE', 'DELETE_SUBJECT', 'CLEAR_SUBJECT'] satisfies SubjectKeyType[]

/** Encodes a key deterministically, because compaction compares keys as bytes. */
export function encodeKey(key: SchemaKey): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(key))
}

/**
 * Decodes a key, or throws if it is invalid. Accepts members in any order, because old releases ordered them
 * differently.
 */
export function decodeKey(bytes: Uint8Array): SchemaKey {
  const { keytype, subject = null, version, tenant = 'default', context, restores } = parseObject(bytes)
  if (keytype === 'NOOP' && restores === true) return { keytype, restores, magic: 0 }
  if (keytype === 'NOOP') return { keytype, ...(typeof context === 'string' && { context }), magic: 0 }
  if (keytype === 'SCHEMA') {
    if (typeof subject !== 'string' || !Number.isSafeInteger(version))
      throw new Error('the key has no subject or no version')
    return { keytype, subject, version: version as number, magic: 1 }
  }
  if (keytype === 'CONTEXT') {
    if (typeof context !== 'string' || typeof tenant !== 'string') throw new Error('the key has no context')
    return { keytype, tenant, context, magic: 0 }
  }
  if (typeof keytype !== 'string' || !OF_SUBJECT.includes(keytype))
    throw new Error(`the key has the unknown type ${JSON.stringify(keytype)}`)
  if (subject !== null && typeof subject !== 'string') throw new Error('the subject of the key is not a string')
  return { keytype: keytype as SubjectKeyType, subject, magic: 0 }
}

/** Like `decodeKey`, but returns null for an invalid key. */
export function tryDecodeKey(bytes: Uint8Array): SchemaKey | null {
  try {
    return decodeKey(bytes)
  } catch {
    return null
  }
}

function parseObject(bytes: Uint8Array): Record<string, unknown> {
  const key: unknown = JSON.parse(new TextDecoder().decode(bytes))
  if (typeof key !== 'object' || key === null) throw new Error('the key is not a JSON object')
  return key as Record<string, unknown>
}
