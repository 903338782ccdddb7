import { IoError } from '@millrace/base'
import type {
  ByteRange,
  ObjectCall,
  ObjectDone,
  ObjectPage,
  ObjectQuery,
  ObjectSource,
  ObjectStore,
} from '@millrace/base'
import { listObjects, readObject } from '@millrace/runtime'

/** A request, and what the bucket does when it arrives. */
export interface BucketRequest<T> {
  readonly key: string
  readonly execute: () => T | IoError
}

/** The connection of one process to a `SimBucket`. */
interface BucketLink {
  readonly objects: Map<string, Uint8Array>
  readonly pageEntries: number
  readonly isUnsorted: boolean
  changing(key: string, bytes: Uint8Array | null): void
  /** Runs an event of the process after the bucket's latency. */
  later(run: () => void): void
  send<T>(request: BucketRequest<T>, done: ObjectDone<T>): void
}

interface Call<T> extends ObjectCall {
  readonly end: ObjectDone<T>
}

/** The object store of a simulated process. */
export class SimObjectStore implements ObjectStore {
  readonly url = 's3://simulated'
  private readonly link: BucketLink
  private readonly calls = new Set<ObjectCall>()
  private isClosed = false

  constructor(link: BucketLink) {
    this.link = link
  }

  put(key: string, bytes: Uint8Array, done: ObjectDone<void>): ObjectCall {
    return this.change(this.begin(done), key, Buffer.from(bytes))
  }

  /**
   * Uploads an object. The source's buffers are deliberately copied only when the upload ends. If a source reuses a
   * buffer too early, the bug shows up as a corrupt object.
   */
  upload(key: string, source: ObjectSource, done: ObjectDone<void>): ObjectCall {
    const call = this.begin(done)
    const parts: Uint8Array[] = []
    const take: ObjectDone<readonly Uint8Array[] | null> = (error, piece) => {
      if (!this.calls.has(call)) return
      if (error !== null) return this.link.later(() => call.end(error))
      if (piece === null) return void this.change(call, key, Buffer.concat(parts))
      for (const part of piece) parts.push(part)
      this.link.later(ask)
    }
    const ask = (): void => {
      if (this.calls.has(call)) source(take)
    }
    this.link.later(ask)
    return call
  }

  get(key: string, range: ByteRange | null, done: ObjectDone<Uint8Array>): ObjectCall {
    return this.send<Uint8Array>(this.begin(done), key, () => {
      const read = readObject(this.link.objects, key, range)
      // Copy the bytes. A small Buffer shares Node's pool, and the memory checks would count the whole pool as
      // retained.
      return read instanceof IoError ? read : (range?.into ?? new Uint8Array(read))
    })
  }

  list(query: ObjectQuery, done: ObjectDone<ObjectPage>): ObjectCall {
    const list = this.link.isUnsorted ? listUnsorted : listObjects
    return this.send(this.begin(done), query.prefix, () => list(this.link.objects, query, this.link.pageEntries))
  }

  remove(key: string, done: ObjectDone<void>): ObjectCall {
    return this.change(this.begin(done), key, null)
  }

  abortUploads(prefix: string, _ageMs: number, done: ObjectDone<void>): ObjectCall {
    return this.send(this.begin(done), prefix, () => undefined)
  }

  close(): void {
    this.isClosed = true
    this.calls.clear()
  }

  private change(call: Call<void>, key: string, bytes: Uint8Array | null): ObjectCall {
    const { link } = this
    return this.send(call, key, () => {
      link.changing(key, bytes)
      if (bytes === null) link.objects.delete(key)
      else link.objects.set(key, bytes)
    })
  }

  private send<T>(call: Call<T>, key: string, execute: BucketRequest<T>['execute']): ObjectCall {
    if (!this.isClosed) this.link.send({ key, execute }, call.end)
    else this.link.later(() => call.end(new IoError('ECLOSED', key, 'the store is closed'), undefined as T))
    return call
  }

  private begin<T>(done: ObjectDone<T>): Call<T> {
    const call: Call<T> = {
      cancel: () => void this.calls.delete(call),
      end: (error, value) => {
        if (this.calls.delete(call)) done(error, value)
      },
    }
    this.calls.add(call)
    return call
  }
}

/**
 * Lists objects in the order of their keys' hashes instead of alphabetically. That order is stable, so paging returns
 * each object once despite concurrent changes.
 */
function listUnsorted(objects: Map<string, Uint8Array>, query: ObjectQuery, pageEntries: number): ObjectPage {
  const all = listObjects(objects, { ...query, cursor: null }, Infinity)
  const rest = [...all.objects, ...all.commonPrefixes.map((key) => ({ key, bytes: 0 }))]
    .map((entry) => ({ entry, position: `${hash(entry.key)} ${entry.key}` }))
    .filter(({ position }) => position > (query.cursor ?? ''))
    .toSorted((a, b) => (a.position < b.position ? -1 : 1))
  const page = rest.slice(0, pageEntries).map(({ entry }) => entry)
  return {
    objects: page.filter(({ key }) => !key.endsWith('/')),
    commonPrefixes: page.map(({ key }) => key).filter((key) => key.endsWith('/')),
    cursor: rest.length > pageEntries ? (rest[pageEntries - 1]?.position ?? null) : null,
  }
}

/** FNV-1a. */
function hash(text: string): number {
  let value = 0x811c_9dc5
  for (let at = 0; at < text.length; at++) value = Math.imul(value ^ text.charCodeAt(at), 0x0100_0193)
  return value >>> 0
}
