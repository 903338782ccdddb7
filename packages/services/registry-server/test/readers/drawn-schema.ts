import type { SchemaReference, SchemaType } from '@millrace/registry'

/** A value as programs get it, and its bytes as the specification has them. No library writes these. */
export interface Sample {
  readonly value: unknown
  readonly bytes: Buffer
}

/** A random schema with records of it. */
export interface DrawnSchema {
  readonly type: SchemaType
  readonly schema: string
  readonly references: readonly SchemaReference[]
  /** Whether a producer registers it in its compiled form. */
  readonly isCompiled?: boolean
  /** What the reason must say for which nothing can be written with it; null if it can be used. */
  readonly fault: string | null
  readonly records: readonly (Sample & { readonly message?: string; readonly indexes?: Buffer })[]
}

/** Seven bits a byte, the lowest first. */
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
