// Releases before 0.5 placed state by the bytes that its producers had written. A placement that was migrated from them
// therefore spells each key as those producers did. A new placement has none of the fields that this file applies.
import { text } from '@millrace/client'
import type { SourceNode } from '../../graph/node.ts'
import type { KeyFunction } from '../../graph/placement.ts'
import { orNothing } from '../../steps/tables.ts'
import { JSON_FORMAT } from '../../task/as-read.ts'
import { withFieldOrder } from '../../task/keys.ts'

type Encode = (key: unknown) => Uint8Array

/** The encoders for the keys of a source, by the ID of their schema. */
const ENCODERS = new WeakMap<SourceNode, Map<number, Encode>>()

/** Writes a key as JSON with the field order, spaces and escapes of its producers. */
export function inProducersJson(key: unknown, { fields, isSpaced, isAscii }: Partial<KeyFunction>): Uint8Array {
  const compact = JSON_FORMAT.encode(withFieldOrder(key, fields))
  if (isSpaced !== true && isAscii !== true) return compact
  let json = text.decode(compact)
  if (isSpaced) json = json.replaceAll(/("(?:[^"\\]|\\.)*")|[:,]/g, (part, string?: string) => string ?? `${part} `)
  if (isAscii) json = json.replaceAll(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
  return text.encode(json)
}

/** Makes an encoder use the field order and the registry schema of the producers. */
export async function withProducersEncoding(
  encode: Encode,
  source: SourceNode,
  { encoding, fields }: Partial<KeyFunction>,
): Promise<Encode> {
  const withSchema = typeof encoding === 'number' ? await loadEncoder(source, encoding) : undefined
  return (given) => {
    const key = withFieldOrder(given, fields)
    // A key that the schema cannot represent has never been written with it, so any fixed encoding will do.
    return (withSchema && orNothing(() => withSchema(key)).value) ?? encode(key)
  }
}

async function loadEncoder(source: SourceNode, id: number): Promise<Encode | undefined> {
  const loaded = ENCODERS.get(source) ?? new Map<number, Encode>()
  const encoder = loaded.get(id) ?? (await source.key.schemaIds?.encoder(id, { topic: source.topic, part: 'key' }))
  if (encoder !== undefined) ENCODERS.set(source, loaded.set(id, encoder))
  return encoder
}
