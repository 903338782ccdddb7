import { IoError } from '@millrace/base'
import type { DirEntry, IoErrorCode, Random } from '@millrace/base'
import type { DurableRaft } from './durable-raft.ts'
import { FileContent } from './file-content.ts'

/** Caches the components of each path, because every disk call has to split a path. */
const splitPaths = new Map<string, readonly string[]>()
const MAX_SPLIT_PATHS = 10_000

/** A directory. `entries` is what processes see, and `durable` is what has reached the disk. */
export class Directory {
  entries = new Map<string, Entry>()
  durable = new Map<string, Entry>()
  modifiedMs = 0
  /** The Raft store in this directory. */
  raft: DurableRaft | null = null
}

export type Entry = Directory | FileContent

/** The location of a directory entry, existing or not. */
export interface EntryLocation {
  readonly directory: Directory
  readonly name: string
}

/**
 * An atomic change of directory entries. A power cut may undo the change until one of the affected directories is
 * synced.
 */
type NameChange =
  | { readonly kind: 'link'; readonly at: EntryLocation; readonly entry: Entry }
  | { readonly kind: 'unlink'; readonly at: EntryLocation }
  | { readonly kind: 'rename'; readonly from: EntryLocation; readonly at: EntryLocation; readonly entry: Entry }

/**
 * The directories and file names of a disk. A power cut undoes a random subset of the directory changes that have not
 * been synced.
 */
export class FileTree {
  readonly root = new Directory()
  private pending: NameChange[] = []
  private files = 0
  private readonly ignoresCase: boolean

  constructor({ ignoresCase }: { readonly ignoresCase: boolean }) {
    this.ignoresCase = ignoresCase
  }

  /** Resolves a path, whether it exists or not. Throws ENOENT if its directory does not exist. */
  resolve(path: string): EntryLocation {
    const names = split(path)
    const name = names.at(-1)
    if (name === undefined) throw new IoError('EACCES', path, 'the root cannot be changed')
    const directory = this.walk(names.slice(0, -1), path)
    return { directory, name: this.storedName(directory, name) }
  }

  directory(path: string): Directory {
    return this.walk(split(path), path)
  }

  find(path: string, from = this.root): Entry | undefined {
    let entry: Entry | undefined = from
    for (const name of split(path))
      entry = entry instanceof Directory ? entry.entries.get(this.storedName(entry, name)) : undefined
    return entry
  }

  create(at: EntryLocation, nowMs: number): FileContent {
    const content = new FileContent(++this.files)
    content.modifiedMs = nowMs
    this.change({ kind: 'link', at, entry: content }, nowMs)
    return content
  }

  makeDirectories(path: string, nowMs: number): void {
    let directory = this.root
    for (const name of split(path)) {
      let next = directory.entries.get(this.storedName(directory, name))
      if (next === undefined) {
        next = new Directory()
        this.change({ kind: 'link', at: { directory, name }, entry: next }, nowMs)
      }
      if (!(next instanceof Directory)) throw new IoError('EEXIST', path, 'a file has this name')
      directory = next
    }
  }

  /** Renames a file or directory, and returns what it replaced. */
  rename(fromPath: string, toPath: string, nowMs: number): Entry | undefined {
    if (isWithin(split(fromPath), split(toPath))) throw new IoError('EIO', fromPath, 'a folder cannot move into itself')
    const from = this.resolve(fromPath)
    const at = this.resolve(toPath)
    const entry = from.directory.entries.get(from.name)
    if (entry === undefined) throw new IoError('ENOENT', fromPath, 'no such file')
    const replaced = at.directory.entries.get(at.name)
    if (replaced === entry) return undefined
    if (replaced !== undefined) checkReplaceable(entry, replaced, toPath)
    this.change({ kind: 'rename', from, at, entry }, nowMs)
    return replaced
  }

  /** Removes a file, or a directory recursively. Stops after `limit` names, to simulate a process that dies midway. */
  remove(path: string, nowMs: number, limit = Number.POSITIVE_INFINITY): FileContent[] {
    const location = this.resolve(path)
    const entry = location.directory.entries.get(location.name)
    if (entry === undefined) throw new IoError('ENOENT', path, 'no such file')
    const removed: FileContent[] = []
    for (const at of locationsWithin(entry).concat(location).slice(0, limit)) {
      const gone = at.directory.entries.get(at.name)
      if (gone instanceof FileContent) removed.push(gone)
      this.change({ kind: 'unlink', at }, nowMs)
    }
    return removed
  }

  list(path: string): DirEntry[] {
    const entries: DirEntry[] = []
    for (const [name, entry] of this.directory(path).entries) {
      const { modifiedMs } = entry
      if (entry instanceof Directory) entries.push({ name, kind: 'directory', size: 0, modifiedMs })
      else entries.push({ name, kind: 'file', size: entry.size, modifiedMs })
    }
    return entries.sort((a, b) => (a.name < b.name ? -1 : 1))
  }

  /** Makes all changes in this directory durable. */
  sync(directory: Directory): void {
    if (this.pending.length === 0) return
    const rest: NameChange[] = []
    for (const change of this.pending) {
      const touches =
        change.at.directory === directory || (change.kind === 'rename' && change.from.directory === directory)
      if (touches) applyDurably(change)
      else rest.push(change)
    }
    this.pending = rest
  }

  powerCut(random: Random, survivesPercent: number): void {
    for (const change of this.pending) if (random.below(100) < survivesPercent) applyDurably(change)
    this.pending = []
    revertToDurable(this.root)
  }

  wipe(): void {
    this.root.entries.clear()
    this.root.durable.clear()
    this.pending = []
  }

  /** Copies a directory as processes see it. Everything in the copy is durable. */
  clone(directory = this.root): Directory {
    const copy = new Directory()
    copy.modifiedMs = directory.modifiedMs
    copy.raft = directory.raft?.clone() ?? null
    for (const [name, entry] of directory.entries)
      copy.entries.set(name, entry instanceof Directory ? this.clone(entry) : entry.clone(++this.files))
    copy.durable = new Map(copy.entries)
    return copy
  }

  /**
   * Replaces the whole tree with a copy made earlier. The tree takes ownership of that copy, so the caller must not
   * reuse it.
   */
  restore({ entries, durable }: Directory): void {
    this.wipe()
    this.root.entries = entries
    this.root.durable = durable
  }

  /**
   * Fills the empty directory at `path` from a copy made earlier. The tree takes ownership of that copy, so the caller
   * must not reuse it.
   */
  fill(path: string, { entries, durable }: Directory, nowMs: number): void {
    this.makeDirectories(path, nowMs)
    this.sync(this.resolve(path).directory)
    const directory = this.directory(path)
    directory.entries = entries
    directory.durable = durable
  }

  /**
   * Durably adds a file or directory, creating its parents. Returns false if the name exists, or a parent is a file.
   */
  put(path: string, entry: Entry, nowMs: number): boolean {
    const parent = path.slice(0, path.lastIndexOf('/'))
    if (this.find(path) !== undefined) return false
    if (this.find(parent) === undefined) this.put(parent, new Directory(), nowMs)
    if (!(this.find(parent) instanceof Directory)) return false
    const at = this.resolve(path)
    this.change({ kind: 'link', at, entry }, nowMs)
    this.sync(at.directory)
    return true
  }

  /** Removes a name at once and durably. */
  drop(at: EntryLocation): void {
    at.directory.entries.delete(at.name)
    at.directory.durable.delete(at.name)
    this.pending = this.pending.filter((change) => change.at.directory !== at.directory || change.at.name !== at.name)
  }

  /** All files, in the order in which their names were created. */
  allFiles(): { readonly path: string; readonly at: EntryLocation; readonly content: FileContent }[] {
    const found: { path: string; at: EntryLocation; content: FileContent }[] = []
    const visit = (directory: Directory, path: string): void => {
      for (const [name, entry] of directory.entries) {
        if (entry instanceof Directory) visit(entry, `${path}/${name}`)
        else found.push({ path: `${path}/${name}`, at: { directory, name }, content: entry })
      }
    }
    visit(this.root, '')
    return found
  }

  /** All directories that contain a Raft store. */
  raftStores(): { readonly at: EntryLocation; readonly raft: DurableRaft }[] {
    const found: { at: EntryLocation; raft: DurableRaft }[] = []
    const visit = (directory: Directory): void => {
      for (const [name, entry] of directory.entries) {
        if (!(entry instanceof Directory)) continue
        if (entry.raft !== null) found.push({ at: { directory, name }, raft: entry.raft })
        else visit(entry)
      }
    }
    visit(this.root)
    return found
  }

  /** Returns the stored spelling of a name, which can differ on a case-insensitive disk. */
  private storedName({ entries }: Directory, name: string): string {
    if (!this.ignoresCase || entries.has(name)) return name
    const lower = name.toLowerCase()
    for (const other of entries.keys()) if (other.toLowerCase() === lower) return other
    return name
  }

  private walk(all: readonly string[], path: string): Directory {
    let directory = this.root
    for (const name of all) {
      const next = directory.entries.get(this.storedName(directory, name))
      if (!(next instanceof Directory)) throw new IoError('ENOENT', path, 'no such directory')
      directory = next
    }
    return directory
  }

  private change(change: NameChange, nowMs: number): void {
    const { directory, name } = change.at
    if (change.kind === 'unlink') directory.entries.delete(name)
    else directory.entries.set(name, change.entry)
    directory.modifiedMs = nowMs
    if (change.kind === 'rename') {
      change.from.directory.entries.delete(change.from.name)
      change.from.directory.modifiedMs = nowMs
    }
    this.pending.push(change)
  }
}

/** The file, or all files in the directory. */
export function filesWithin(entry: Entry): FileContent[] {
  return entry instanceof Directory ? [...entry.entries.values()].flatMap(filesWithin) : [entry]
}

/**
 * Simulates a backup that copied files one by one while the disk changed from `earlier` to `later`. `later` is modified
 * in place: files created since `earlier` are removed, and a random selection of files is reverted to the earlier
 * content. A Raft store that changed in between may end up inconsistent.
 */
export function mixWithEarlier(later: Directory, earlier: Directory, random: Random): void {
  for (const name of later.entries.keys()) if (!earlier.entries.has(name)) later.entries.delete(name)
  for (const [name, old] of earlier.entries) {
    const present = later.entries.get(name)
    if (old instanceof Directory && present instanceof Directory) mixWithEarlier(present, old, random)
    else if (present === undefined || random.below(2) === 0) later.entries.set(name, old)
  }
  later.durable = new Map(later.entries)
  if (later.raft === null || earlier.raft === null || later.raft.version === earlier.raft.version) return
  const how = random.below(3)
  if (how === 0) later.raft = earlier.raft
  if (how === 1) later.raft.corruptLog('the log is not as quorum-state says', 'kept')
}

/** Lists all entries below a directory, children before their parents. */
function locationsWithin(entry: Entry): EntryLocation[] {
  if (!(entry instanceof Directory)) return []
  return Array.from(entry.entries).flatMap(([name, inner]) => [...locationsWithin(inner), { directory: entry, name }])
}

function applyDurably(change: NameChange): void {
  const { directory, name } = change.at
  if (change.kind === 'unlink') return void directory.durable.delete(name)
  if (change.kind === 'link') return void directory.durable.set(name, change.entry)
  // The old name was never durable, so there is nothing to rename on disk.
  if (change.from.directory.durable.get(change.from.name) !== change.entry) return
  change.from.directory.durable.delete(change.from.name)
  directory.durable.set(name, change.entry)
}

/** Resets the visible entries to the durable entries, as after a power cut. */
function revertToDurable(directory: Directory): void {
  directory.entries = new Map(directory.durable)
  for (const entry of directory.entries.values()) if (entry instanceof Directory) revertToDurable(entry)
}

function checkReplaceable(entry: Entry, replaced: Entry, path: string): void {
  let code: IoErrorCode | null = null
  if (entry instanceof Directory !== replaced instanceof Directory) code = entry instanceof Directory ? 'ENOENT' : 'EIO'
  else if (replaced instanceof Directory && replaced.entries.size > 0) code = 'EEXIST'
  if (code !== null) throw new IoError(code, path, 'cannot be replaced')
}

function split(path: string): readonly string[] {
  let names = splitPaths.get(path)
  if (names !== undefined) return names
  names = path.split('/').filter((name) => name !== '' && name !== '.')
  if (splitPaths.size >= MAX_SPLIT_PATHS) splitPaths.clear()
  splitPaths.set(path, names)
  return names
}

function isWithin(outer: readonly string[], inner: readonly string[]): boolean {
  return inner.length > outer.length && outer.every((name, at) => inner[at] === name)
}
