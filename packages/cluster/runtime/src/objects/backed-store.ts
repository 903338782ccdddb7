import { setImmediate } from 'node:timers'
import { IoError, isResourceShortage } from '@millrace/base'
import type {
  ByteRange,
  ObjectCall,
  ObjectContent,
  ObjectDone,
  ObjectEntry,
  ObjectPage,
  ObjectQuery,
  ObjectSource,
  ObjectStore,
} from '@millrace/base'
import { closedError, ioError } from '../io-error.ts'

/**
 * The storage behind an object store. It receives only valid keys. `signal` is aborted when the call is cancelled or
 * has ended.
 */
export interface ObjectBackend {
  write(key: string, content: ObjectContent, signal: AbortSignal): Promise<void>
  read(key: string, range: ByteRange | null, signal: AbortSignal): Promise<Uint8Array>
  list(query: ObjectQuery, signal: AbortSignal): Promise<ObjectPage>
  remove(key: string, signal: AbortSignal): Promise<void>
  abortUploads(prefix: string, ageMs: number, signal: AbortSignal): Promise<void>
  close?(): void
}

/** The maximum number of entries in one page of a listing, as in S3. */
export const PAGE_ENTRIES = 1000

/**
 * Adds the behavior common to all object stores to a backend: key validation, cancellation and callbacks. Callbacks and
 * upload sources run outside promises, so that their errors become uncaught exceptions.
 */
export class BackedStore implements ObjectStore {
  readonly url: string
  private readonly backend: ObjectBackend
  private readonly calls = new Set<AbortController>()
  private closed = false

  constructor(url: string, backend: ObjectBackend) {
    this.url = url
    this.backend = backend
  }

  put(key: string, bytes: Uint8Array, done: ObjectDone<void>): ObjectCall {
    return this.call(key, done, (signal) => this.backend.write(validKey(key), [[bytes]], signal))
  }

  upload(key: string, source: ObjectSource, done: ObjectDone<void>): ObjectCall {
    return this.call(key, done, (signal) => this.backend.write(validKey(key), readPieces(source, signal), signal))
  }

  get(key: string, range: ByteRange | null, done: ObjectDone<Uint8Array>): ObjectCall {
    // HTTP cannot request an empty range, so skip the backend.
    if (range?.bytes === 0) return this.call(key, done, async () => new Uint8Array())
    return this.call(key, done, (signal) => this.backend.read(validKey(key), range && validRange(range), signal))
  }

  list(query: ObjectQuery, done: ObjectDone<ObjectPage>): ObjectCall {
    const { prefix } = query
    return this.call(prefix, done, (signal) =>
      this.backend.list({ ...query, prefix: validPrefix(prefix) }, signal).then(validEntries),
    )
  }

  remove(key: string, done: ObjectDone<void>): ObjectCall {
    return this.call(key, done, (signal) => this.backend.remove(validKey(key), signal))
  }

  abortUploads(prefix: string, ageMs: number, done: ObjectDone<void>): ObjectCall {
    return this.call(prefix, done, (signal) => this.backend.abortUploads(validPrefix(prefix), ageMs, signal))
  }

  close(): void {
    this.closed = true
    for (const call of this.calls) this.end(call)
    this.backend.close?.()
  }

  private call<T>(key: string, done: ObjectDone<T>, work: (signal: AbortSignal) => Promise<T>): ObjectCall {
    const call = new AbortController()
    const ended: ObjectDone<T> = (error, value) => {
      if (this.end(call)) done(error, value)
    }
    this.calls.add(call)
    new Promise<T>((resolve, reject) =>
      this.closed ? reject(closedError(this.url)) : resolve(work(call.signal)),
    ).then(
      (value) => setImmediate(ended, null, value),
      (error: unknown) => setImmediate(ended, storeError(`${this.url}/${key}`, error), undefined as T),
    )
    return { cancel: () => void this.end(call) }
  }

  private end(call: AbortController): boolean {
    call.abort()
    return this.calls.delete(call)
  }
}

/**
 * Whether a key is safe on every backend. File systems and HTTP servers resolve `.` and `..`, and Windows has
 * additional path separators.
 */
export function isValidKey(key: string): boolean {
  return key.split('/').every((name) => !/^\.{0,2}$|[\\:\p{Cc}]/u.test(name))
}

/** Builds a page from the first `limit` of the sorted entries. A key that ends with a slash is a common prefix. */
export function buildPage(entries: readonly ObjectEntry[], limit: number): ObjectPage {
  const page = entries.slice(0, limit)
  return {
    objects: page.filter(({ key }) => !key.endsWith('/')),
    commonPrefixes: page.map(({ key }) => key).filter((key) => key.endsWith('/')),
    cursor: entries.length > limit ? (page.at(-1)?.key ?? null) : null,
  }
}

/** The error for a read past the end of an object. */
export function beyondEnd(path: string, { at, bytes }: ByteRange): IoError {
  return new IoError('EIO', path, `the object ends before byte ${at + bytes}`)
}

/**
 * Converts a backend failure to an `IoError`. An EIO from a system call is reported as EAGAIN. Callers take EIO to mean
 * a damaged object, but a network file system also returns EIO for a mere timeout.
 */
function storeError(path: string, cause: unknown): IoError {
  const error = ioError(path, cause)
  if (error === cause || error.code === 'ENOENT' || error.code === 'EACCES') return error
  const isTransient = error.code === 'EIO' || (isResourceShortage(error) && error.code !== 'ENOSPC')
  return new IoError(isTransient ? 'EAGAIN' : 'EOTHER', path, error.message, cause)
}

function validKey(key: string): string {
  if (isValidKey(key)) return key
  throw new Error(`${JSON.stringify(key)} is not a valid object key`)
}

function validPrefix(prefix: string): string {
  if (prefix === '' || (prefix.endsWith('/') && isValidKey(prefix.slice(0, -1)))) return prefix
  throw new Error(`${JSON.stringify(prefix)} is not a valid folder`)
}

/**
 * Removes invalid keys from a listing. Other programs may have written such keys. Every operation on an invalid key
 * fails, so the cleanup of unreferenced objects would get stuck on it.
 */
function validEntries({ objects, commonPrefixes, cursor }: ObjectPage): ObjectPage {
  return {
    objects: objects.filter(({ key }) => isValidKey(key)),
    commonPrefixes: commonPrefixes.filter((prefix) => isValidKey(prefix.slice(0, -1))),
    cursor,
  }
}

function validRange(range: ByteRange): ByteRange {
  if ([range.at, range.bytes].every((value) => Number.isSafeInteger(value) && value >= 0)) return range
  throw new Error(`${range.bytes} bytes at position ${range.at} are not a valid range`)
}

async function* readPieces(source: ObjectSource, signal: AbortSignal): AsyncGenerator<readonly Uint8Array[]> {
  for (let piece = await nextPiece(source, signal); piece !== null; piece = await nextPiece(source, signal)) yield piece
}

function nextPiece(source: ObjectSource, signal: AbortSignal): Promise<readonly Uint8Array[] | null> {
  return new Promise((resolve, reject) => {
    const aborted = (): void => reject(signal.reason)
    setImmediate(() => {
      if (signal.aborted) return aborted()
      signal.addEventListener('abort', aborted)
      source((error, piece) => {
        signal.removeEventListener('abort', aborted)
        if (error === null) resolve(piece)
        else reject(error)
      })
    })
  })
}
