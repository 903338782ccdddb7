import { IoError } from '@millrace/base'
import type { ByteRange, ObjectEntry, ObjectPage, ObjectQuery } from '@millrace/base'
import { BackedStore, PAGE_ENTRIES, beyondEnd, buildPage } from './backed-store.ts'
import type { ObjectBackend } from './backed-store.ts'

/** An object store in memory. Stores with the same `objects` share a bucket. */
export class MemoryObjectStore extends BackedStore {
  readonly objects: Map<string, Uint8Array>

  constructor(objects: Map<string, Uint8Array> = new Map(), pageEntries: number = PAGE_ENTRIES) {
    super('memory://bucket', memoryBackend(objects, pageEntries))
    this.objects = objects
  }
}

function memoryBackend(objects: Map<string, Uint8Array>, pageEntries: number): ObjectBackend {
  return {
    write: async (key, content) => {
      const pieces: Uint8Array[] = []
      for await (const piece of content) pieces.push(Buffer.concat(piece))
      objects.set(key, Buffer.concat(pieces))
    },
    read: async (key, range) => {
      const read = readObject(objects, key, range)
      if (read instanceof IoError) throw read
      return read
    },
    list: async (query) => listObjects(objects, query, pageEntries),
    remove: async (key) => void objects.delete(key),
    abortUploads: async () => undefined,
  }
}

/** Returns a copy of an in-memory object or of a range of it, or else the error that a store would report. */
export function readObject(
  objects: ReadonlyMap<string, Uint8Array>,
  key: string,
  range: ByteRange | null,
): Uint8Array | IoError {
  const object = objects.get(key)
  if (object === undefined) return new IoError('ENOENT', key, 'the object does not exist')
  if (range !== null && range.at + range.bytes > object.length) return beyondEnd(key, range)
  const bytes = range === null ? object : object.subarray(range.at, range.at + range.bytes)
  range?.into?.set(bytes)
  return range?.into ?? Buffer.from(bytes)
}

/** One page of a listing of objects in memory. */
export function listObjects(
  objects: ReadonlyMap<string, Uint8Array>,
  query: ObjectQuery,
  pageEntries: number,
): ObjectPage {
  return buildPage(listEntries(objects, query), pageEntries)
}

function listEntries(
  objects: ReadonlyMap<string, Uint8Array>,
  { prefix, delimited, cursor }: ObjectQuery,
): ObjectEntry[] {
  const keys = new Set<string>()
  for (const key of objects.keys()) {
    const slash = delimited === true ? key.indexOf('/', prefix.length) : -1
    if (key.startsWith(prefix)) keys.add(slash === -1 ? key : key.slice(0, slash + 1))
  }
  return [...keys]
    .filter((key) => key > (cursor ?? ''))
    .toSorted()
    .map((key) => ({ key, bytes: objects.get(key)?.length ?? 0 }))
}
