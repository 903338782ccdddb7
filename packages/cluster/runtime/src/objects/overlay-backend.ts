import type { ByteRange, ObjectContent, ObjectEntry, ObjectPage, ObjectQuery } from '@millrace/base'
import { ioError } from '../io-error.ts'
import { buildPage, type ObjectBackend } from './backed-store.ts'

const WRITTEN = 'written/'
/** The prefix of the empty objects that hide removed objects of the base. */
const REMOVED = 'removed/'

type ReadOnlyBackend = Pick<ObjectBackend, 'read' | 'list' | 'close'>

/** A copy-on-write view of a store: it only reads from `base`, and keeps all changes in `changes`. */
export class OverlayBackend implements ObjectBackend {
  private readonly base: ReadOnlyBackend
  private readonly changes: ObjectBackend

  constructor(base: ReadOnlyBackend, changes: ObjectBackend) {
    this.base = base
    this.changes = changes
  }

  write(key: string, content: ObjectContent, signal: AbortSignal): Promise<void> {
    return this.changes.write(WRITTEN + key, content, signal)
  }

  async read(key: string, range: ByteRange | null, signal: AbortSignal): Promise<Uint8Array> {
    try {
      return await this.changes.read(WRITTEN + key, range, signal)
    } catch (error) {
      if (!isMissing(error) || (await exists(this.changes, REMOVED + key, signal))) throw error
      return this.base.read(key, range, signal)
    }
  }

  /** Returns the whole listing as one page, because the pages of the base need not be sorted. */
  async list(query: ObjectQuery, signal: AbortSignal): Promise<ObjectPage> {
    const entries = await listAll(this.base, { ...query, root: '' }, signal)
    for (const key of (await listAll(this.changes, { ...query, root: REMOVED }, signal)).keys())
      if (!key.endsWith('/')) entries.delete(key)
    for (const [key, entry] of await listAll(this.changes, { ...query, root: WRITTEN }, signal)) entries.set(key, entry)
    return buildPage([...entries.values()], Infinity)
  }

  async remove(key: string, signal: AbortSignal): Promise<void> {
    if (await exists(this.base, key, signal)) await this.changes.write(REMOVED + key, [], signal)
    await this.changes.remove(WRITTEN + key, signal)
  }

  abortUploads(prefix: string, ageMs: number, signal: AbortSignal): Promise<void> {
    return this.changes.abortUploads(WRITTEN + prefix, ageMs, signal)
  }

  close(): void {
    this.base.close?.()
    this.changes.close?.()
  }
}

/** Lists objects and common prefixes by their keys relative to `root`. */
async function listAll(
  backend: ReadOnlyBackend,
  { root, ...query }: ObjectQuery & { readonly root: string },
  signal: AbortSignal,
): Promise<Map<string, ObjectEntry>> {
  const entries = new Map<string, ObjectEntry>()
  let cursor: string | null = null
  do {
    const page: ObjectPage = await backend.list({ ...query, prefix: root + query.prefix, cursor }, signal)
    for (const entry of [...page.objects, ...page.commonPrefixes.map((key) => ({ key, bytes: 0 }))]) {
      const key = entry.key.slice(root.length)
      entries.set(key, { key, bytes: entry.bytes })
    }
    cursor = page.cursor
  } while (cursor !== null)
  return entries
}

async function exists(backend: ReadOnlyBackend, key: string, signal: AbortSignal): Promise<boolean> {
  try {
    await backend.read(key, { at: 0, bytes: 1 }, signal)
    return true
  } catch (error) {
    if (isMissing(error)) return false
    // An empty object ends before the requested byte.
    if (ioError(key, error).code === 'EIO') return true
    throw error
  }
}

function isMissing(error: unknown): boolean {
  return ioError('', error).code === 'ENOENT'
}
