import type { Format, FormatContext } from '@millrace/client'

export const ORDERS: FormatContext = { topic: 'orders', part: 'value' }

/** Encodes as a producer does. */
export async function encode<T>(format: Format<T>, value: T, context: FormatContext = ORDERS): Promise<Uint8Array> {
  await format.prepareEncode?.(value, context)
  return format.encode(value, context)
}

/** Decodes as a consumer does. */
export async function decode<T>(format: Format<T>, bytes: Uint8Array, context: FormatContext = ORDERS): Promise<T> {
  await format.prepareDecode?.(bytes, context)
  return format.decode(bytes, context)
}
