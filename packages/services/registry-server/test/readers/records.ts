import type { Format, FormatContext } from '@millrace/client'

export const CONTEXT: FormatContext = { topic: 'orders', part: 'value' }

/** Decodes as a consumer does. */
export async function decode<T>(format: Format<T>, bytes: Uint8Array, context = CONTEXT): Promise<T> {
  await format.prepareDecode?.(bytes, context)
  return format.decode(bytes, context)
}

/** Encodes as a producer does. */
export async function encode<T>(format: Format<T>, value: T): Promise<Uint8Array> {
  await format.prepareEncode?.(value, CONTEXT)
  return format.encode(value, CONTEXT)
}

/** Builds a payload in the wire format, as another producer would write it. */
export function withId(id: number | string, hex: string): Buffer {
  return Buffer.from(id.toString(16).padStart(10, '0') + hex, 'hex')
}
