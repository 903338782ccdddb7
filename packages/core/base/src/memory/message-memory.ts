// Reuses the memory of large network messages. New buffers would cause page faults, and a full garbage collection every
// few dozen megabytes. Recycling is optional: if any view of a message may still be in use, leave the message to the
// garbage collector.

const MIN_POOLED_BYTES = 64 * 1024 + 1
const MAX_POOLED_BYTES = 2 * 1024 * 1024
const MAX_FREE_BYTES = 12 * 1024 * 1024

/**
 * For each message, the callback that recycles its memory. The key is the message object itself, not its underlying
 * buffer. As a result, `recycle` ignores slices of a message, and old messages whose buffer has been reused.
 */
const recyclers = new WeakMap<Uint8Array, () => void>()
/** The free buffers, most recently used last. */
const free: Uint8Array[] = []
let freeBytes = 0

/**
 * Returns uninitialized memory for a message. The underlying buffer is at most 25% larger than `bytes`. Calls
 * `allocate` if no buffer can be reused.
 */
export function allocateMessage(bytes: number, allocate: (bytes: number) => Uint8Array): Uint8Array {
  if (bytes < MIN_POOLED_BYTES || bytes > MAX_POOLED_BYTES) return allocate(bytes)
  const step = 2 ** (29 - Math.clz32(bytes))
  const size = Math.ceil(bytes / step) * step
  const buffer = takeBuffer(size) ?? allocate(size)
  const message = buffer.subarray(0, bytes)
  onRecycle(message, () => returnBuffer(buffer))
  return message
}

/** Registers `run` to be called when the message is recycled. `run` may overwrite the message. */
export function onRecycle(message: Uint8Array, run: () => void): void {
  recyclers.set(message, run)
}

/** Whether {@link recycle} would have an effect. */
export function isRecyclable(message: Uint8Array): boolean {
  return recyclers.has(message)
}

/** Releases a message's memory for reuse. Nothing may read or write the message, or any view of it, afterwards. */
export function recycle(message: Uint8Array): void {
  const run = recyclers.get(message)
  recyclers.delete(message)
  run?.()
}

function takeBuffer(bytes: number): Uint8Array | null {
  const at = free.findLastIndex(({ length }) => length === bytes)
  if (at < 0) return null
  freeBytes -= bytes
  return free.splice(at, 1)[0] as Uint8Array
}

function returnBuffer(buffer: Uint8Array): void {
  free.push(buffer)
  freeBytes += buffer.length
  while (freeBytes > MAX_FREE_BYTES) freeBytes -= (free.shift() as Uint8Array).length
}
