import type { SchemaReference, SchemaType } from '@millrace/registry'

/** A decoded value and its encoding, which is built from the specification without any library. */
export interface Sample {
  readonly value: unknown
  readonly bytes: Buffer
}

/** A random schema with sample records. */
export interface DrawnSchema {
  readonly type: SchemaType
  readonly schema: string
  readonly references: readonly SchemaReference[]
  /** Whether the producer registers the schema as a compiled descriptor. */
  readonly isCompiled?: boolean
  /** Text expected in the error if the schema is unusable, or null if it is usable. */
  readonly fault: string | null
  readonly records: readonly (Sample & { readonly message?: string; readonly indexes?: Buffer })[]
}

/** Encodes an unsigned varint. */
export function varint(value: number | bigint): Buffer {
  const bytes: number[] = []
  let rest = BigInt.asUintN(64, BigInt(value))
  for (; rest > 127n; rest >>= 7n) bytes.push(Number(rest & 127n) | 128)
  return Buffer.from([...bytes, Number(rest)])
}

export function zigzag(value: number | bigint): Buffer {
  return varint((BigInt(value) << 1n) ^ (BigInt(value) >> 63n))
}

export function double(value: number): Buffer {
  const bytes = Buffer.alloc(8)
  bytes.writeDoubleLE(value)
  return bytes
}
