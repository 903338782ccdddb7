/** Node's `Buffer` type, or `Uint8Array` in packages that are compiled without Node's types. */
type NodeBuffer = typeof globalThis extends { Buffer: { isBuffer(value: unknown): value is infer B } } ? B : Uint8Array

declare const Buffer: {
  isBuffer(value: unknown): value is NodeBuffer
  from(buffer: ArrayBufferLike, byteOffset: number, length: number): NodeBuffer
}

/** Returns the bytes as a `Buffer` that shares their memory. */
export function asBuffer(bytes: Uint8Array): NodeBuffer {
  return Buffer.isBuffer(bytes) ? bytes : viewOf(bytes)
}

function viewOf(bytes: Uint8Array): NodeBuffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
