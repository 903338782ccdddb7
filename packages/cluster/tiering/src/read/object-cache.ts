import { type ByteRange, type Done, IoError, LIMITS, type ObjectStore } from '@millrace/base'

/** The memory overhead of a cache entry, excluding its value. */
const ENTRY_BYTES = 400

/** How to get a value that is not cached. */
export interface CachedObject<T> {
  readonly key: string
  readonly range: ByteRange | null
  /** Decodes the downloaded object. Throws `IoError` if it is invalid. */
  decode(bytes: Uint8Array): T
}

/**
 * An LRU cache of decoded, immutable objects. Concurrent requests for an object share one download. The newest entry is
 * never evicted.
 */
export class ObjectCache<T> {
  private readonly store: ObjectStore
  private readonly sizeOf: (value: T) => number
  private readonly values = new Map<string, T>()
  private readonly waiting = new Map<string, Done<T>[]>()
  private bytes = 0

  constructor(store: ObjectStore, sizeOf: (value: T) => number) {
    this.store = store
    this.sizeOf = sizeOf
  }

  /** Gets an object, calling `done` synchronously on a cache hit. Errors are not cached. */
  get(object: CachedObject<T>, done: Done<T>): void {
    const { key } = object
    const cached = this.values.get(key)
    if (cached !== undefined) {
      this.put(key, cached)
      return done(null, cached)
    }
    const others = this.waiting.get(key)
    if (others !== undefined) return void others.push(done)
    const waiters = [done]
    this.waiting.set(key, waiters)
    this.store.get(key, object.range, (error, bytes) => {
      this.waiting.delete(key)
      const result = error ?? tryDecode(object, bytes)
      if (!(result instanceof IoError)) this.put(key, result)
      for (const waiter of waiters) waiter(result instanceof IoError ? result : null, result as T)
    })
  }

  put(key: string, value: T): void {
    this.remove(key)
    this.bytes += ENTRY_BYTES + this.sizeOf(value)
    for (const oldest of this.values.keys()) {
      if (this.bytes <= LIMITS.remoteIndexBytes) break
      this.remove(oldest)
    }
    this.values.set(key, value)
  }

  private remove(key: string): void {
    const value = this.values.get(key)
    if (value !== undefined) this.bytes -= ENTRY_BYTES + this.sizeOf(value)
    this.values.delete(key)
  }
}

function tryDecode<T>(object: CachedObject<T>, bytes: Uint8Array): T | IoError {
  try {
    return object.decode(bytes)
  } catch (error) {
    if (error instanceof IoError) return error
    throw error
  }
}
