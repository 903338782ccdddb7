import {
  type ByteRange,
  IoError,
  listAll,
  type ObjectCall,
  type ObjectDone,
  type ObjectEntry,
  type ObjectPage,
  type ObjectQuery,
  type ObjectStore,
  recycle,
  runStepsAsync,
  type Steps,
  type Timer,
  type Uuid,
  type World,
} from '@millrace/base'
import {
  type ClusterSnapshot,
  decodeSnapshot,
  type ListedSnapshot,
  SNAPSHOTS_PREFIX,
  snapshotsIn,
} from '../format/snapshot.ts'
import { decodeHeartbeat, heartbeatKey } from '../ownership/heartbeat.ts'
import { type ListedOwner, OWNERS_PREFIX, ownersIn } from '../ownership/owners.ts'

const RETRY_DELAYS_MS = [100, 400, 1600, 5000]
const PART_BYTES = 4 * 2 ** 20

/** The newest snapshot that is intact. */
export interface FoundSnapshot {
  readonly snapshot: ClusterSnapshot | null
  /** The errors of the damaged snapshots that were skipped to find this one. */
  readonly damage: readonly string[]
}

/**
 * Wraps an object store with promises and retries. It is for snapshots and restores, which make long sequences of calls
 * off the data path.
 */
export class Bucket {
  readonly url: string
  private readonly store: ObjectStore
  private readonly world: Pick<World, 'timers'>
  private readonly pending = new Set<() => void>()
  private isClosed = false

  /** The calls of `store` must have deadlines. */
  constructor(store: ObjectStore, world: Pick<World, 'timers'>) {
    this.url = store.url
    this.store = store
    this.world = world
  }

  list(query: ObjectQuery): Promise<ObjectPage> {
    return this.withRetries((done) => listAll(this.store, query, done))
  }

  get(key: string, range: ByteRange | null = null): Promise<Uint8Array> {
    return this.withRetries((done) => this.store.get(key, range, done))
  }

  /**
   * Writes an object. The buffer is recycled only if the first attempt succeeds, because a failed attempt may still be
   * reading it.
   */
  async put(key: string, bytes: Uint8Array): Promise<void> {
    let attempts = 0
    await this.withRetries<void>((done) => {
      attempts++
      return this.store.put(key, bytes, done)
    })
    if (attempts === 1) recycle(bytes)
  }

  remove(key: string): Promise<void> {
    return this.withRetries((done) => this.store.remove(key, done))
  }

  abortUploads(prefix: string, ageMs: number): Promise<void> {
    return this.withRetries((done) => this.store.abortUploads(prefix, ageMs, done))
  }

  /** Uploads an object, taking one piece per event loop turn. The upload is not retried. */
  upload(key: string, pieces: Iterator<Uint8Array, void>): Promise<void> {
    const source = (done: ObjectDone<readonly Uint8Array[] | null>): void =>
      void this.world.timers.after(0, () => {
        const next = pieces.next()
        done(null, next.done === true ? null : [next.value])
      })
    return this.call((done) => this.store.upload(key, source, done))
  }

  /** Like `upload`, for pieces that take time to produce. */
  uploadStream(key: string, pieces: AsyncIterator<readonly Uint8Array[], void>): Promise<void> {
    const source = (done: ObjectDone<readonly Uint8Array[] | null>): void =>
      void pieces.next().then(
        (next) => done(null, next.done === true ? null : next.value),
        (error: unknown) => {
          if (!(error instanceof IoError)) throw error
          done(error, null)
        },
      )
    return this.call((done) => this.store.upload(key, source, done))
  }

  /** Lists the bucket's owners, with the current owner last. */
  async owners(): Promise<readonly ListedOwner[]> {
    return ownersIn((await this.list({ prefix: OWNERS_PREFIX })).objects)
  }

  /** The time of a cluster's last heartbeat; null if it has none. */
  async lastSeenMs(token: Uuid | null): Promise<number | null> {
    if (token === null) return null
    const { objects } = await this.list({ prefix: OWNERS_PREFIX })
    const key = heartbeatKey(token)
    const heartbeat = objects.some((entry) => entry.key === key) ? decodeHeartbeat(await this.get(key)) : null
    const legacy = ownersIn(objects)
      .findLast((owner) => owner.token === token)
      ?.legacyHeartbeats.at(-1)
    return Math.max(heartbeat?.wallMs ?? 0, legacy?.wallMs ?? 0) || null
  }

  /** Lists the snapshots from oldest to newest. */
  async snapshots(): Promise<readonly ListedSnapshot[]> {
    return snapshotsIn((await this.list({ prefix: SNAPSHOTS_PREFIX })).objects)
  }

  async newestSnapshot(listed: readonly ListedSnapshot[]): Promise<FoundSnapshot> {
    const damage: string[] = []
    for (const entry of listed.toReversed())
      try {
        return { snapshot: await this.runInTurns(decodeSnapshot(await this.getInParts(entry), entry.key)), damage }
      } catch (error) {
        damage.push(damageIn(error))
      }
    return { snapshot: null, damage }
  }

  sleep(ms: number): Promise<void> {
    return this.call((done) => this.world.timers.after(Math.ceil(ms) * 1000, () => done(null)))
  }

  /** Runs each step in a separate event loop turn. */
  runInTurns<T>(steps: Steps<T>): Promise<T> {
    return runStepsAsync(steps, () => this.sleep(0))
  }

  /** Rejects all pending and future calls and sleeps. The underlying store stays open. */
  close(): void {
    this.isClosed = true
    for (const cancel of this.pending) cancel()
    this.pending.clear()
  }

  /** Downloads an object in parts. Each part has its own deadline and retries, so the object can have any size. */
  async getInParts({ key, bytes }: ObjectEntry): Promise<Uint8Array> {
    const whole = new Uint8Array(bytes)
    for (let at = 0; at < bytes; at += PART_BYTES) {
      const range = { at, bytes: Math.min(PART_BYTES, bytes - at) }
      whole.set(await this.get(key, range), at)
    }
    return whole
  }

  private async withRetries<T>(start: (done: ObjectDone<T>) => ObjectCall): Promise<T> {
    for (const delayMs of RETRY_DELAYS_MS)
      try {
        return await this.call(start)
      } catch (error) {
        if (!(error instanceof IoError) || error.code !== 'EAGAIN') throw error
        await this.sleep(delayMs)
      }
    return this.call(start)
  }

  /** Wraps a call in a promise. `close` cancels the call. */
  call<T>(start: (done: ObjectDone<T>) => ObjectCall | Timer): Promise<T> {
    return new Promise((resolve, reject) => {
      const closed = (): void => reject(new IoError('ECLOSED', this.url, 'the call was cancelled'))
      if (this.isClosed) return closed()
      const call = start((error, value) => {
        this.pending.delete(cancel)
        if (error === null) resolve(value)
        else reject(error)
      })
      const cancel = (): void => {
        call.cancel()
        closed()
      }
      this.pending.add(cancel)
    })
  }
}

/**
 * Returns the error's message if it shows that an object is missing or corrupt. Any other error is rethrown, because it
 * does not prove damage.
 */
export function damageIn(error: unknown): string {
  if (error instanceof IoError && (error.code === 'ENOENT' || error.code === 'EIO')) return error.message
  throw error
}

/** Maps the items with limited concurrency. No new call starts after the first error. */
export async function mapConcurrently<T, R>(items: readonly T[], map: (item: T) => Promise<R>): Promise<R[]> {
  const results: R[] = []
  let next = 0
  const work = async (): Promise<void> => {
    try {
      for (let at = next++; at < items.length; at = next++) results[at] = await map(items[at] as T)
    } finally {
      next = items.length
    }
  }
  await Promise.all(Array.from({ length: Math.min(16, items.length) }, work))
  return results
}
