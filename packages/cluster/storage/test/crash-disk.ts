import {
  type DirEntry,
  type Disk,
  type Done,
  type File,
  IoError,
  type IoErrorCode,
  type OpenMode,
  type Volume,
} from '@millrace/base'
import type { SimWorld, TestRandom } from './sim-world.ts'

const SECTOR = 512
const PAGE = 4096

/** The content of a file, as programs see it and as it was at the last sync. */
export class Node {
  volatile = Buffer.alloc(0)
  durable = Buffer.alloc(0)
  size = 0
  modifiedMs = 0
  #dropped = { from: 0, to: 0 }

  get content(): Buffer {
    return this.volatile.subarray(0, this.size)
  }

  /** Emulates Linux after a failed sync: unsynced appends stay readable, but no later sync writes them. */
  dropDirtyPages(): void {
    this.#dropped = { from: this.durable.length, to: this.size }
  }

  /** Returns what is on disk after a sync that begins now. */
  synced(): Buffer<ArrayBuffer> {
    const { from, to } = this.#dropped
    const content = Buffer.from(this.content)
    return from < to ? content.fill(0, from, to) : content
  }

  /** Overwrites bytes and makes them durable immediately. */
  overwrite(at: number, bytes: Uint8Array): void {
    const end = at + bytes.length
    if (end > this.size) this.resize(end)
    this.volatile.set(bytes, at)
    if (end > this.durable.length) this.durable = Buffer.concat([this.durable, Buffer.alloc(end - this.durable.length)])
    this.durable.set(bytes, at)
    if (at <= this.#dropped.from) this.#dropped.from = Math.max(this.#dropped.from, end)
  }

  resize(size: number): void {
    if (size > this.volatile.length) {
      const grown = Buffer.alloc(Math.max(size, this.volatile.length * 2, 1024))
      this.content.copy(grown)
      this.volatile = grown
    }
    if (size > this.size) this.volatile.fill(0, this.size, size)
    this.size = size
    this.#dropped.to = Math.min(this.#dropped.to, size)
  }
}

/** A synchronous write in progress. A crash may leave any subset of its sectors on disk. */
interface DurableWrite {
  readonly node: Node
  readonly at: number
  readonly parts: readonly Uint8Array[]
}

function land({ node, at, parts }: DurableWrite, random: TestRandom): void {
  const bytes = Buffer.concat(parts)
  const sector = random.chance(50) ? SECTOR : PAGE
  const percent = [0, 30, 70, 100][random.below(4)] as number
  for (let from = 0; from < bytes.length;) {
    // Sector boundaries are aligned to the file, not to the start of the write.
    const to = Math.min(bytes.length, from + sector - ((at + from) % sector))
    if (random.chance(percent)) node.overwrite(at + from, bytes.subarray(from, to))
    from = to
  }
}

/** A change to a directory entry. It is atomic, but can be lost until the directory is synced. */
type NameChange =
  | { readonly kind: 'link'; readonly path: string; readonly node: Node | 'folder' }
  | { readonly kind: 'unlink'; readonly path: string }
  | { readonly kind: 'rename'; readonly from: string; readonly to: string }

class Hang extends Error {}

type Tree = Map<string, Node | 'folder'>

/**
 * A simulated disk with a page cache. `crash` keeps all synced data, and a random part of the rest: sectors, sizes and
 * names. `fault` injects errors.
 */
export class CrashDisk implements Disk {
  /** Called with each operation and its path. Returns an error code to make it fail. */
  fault: (operation: string, path: string) => IoErrorCode | undefined = () => undefined
  /**
   * Called with each operation and its path. If it returns true, an asynchronous call hangs until `resume`, and a
   * synchronous call throws.
   */
  hangs: (operation: string, path: string) => boolean = () => false
  readonly hanging: (() => void)[] = []
  /** As on Windows, an open file cannot be replaced, and its folder cannot be renamed. */
  openFilesBlockRenames = false
  readonly handles = new Set<{ readonly node: Node }>()
  readonly evicted: { from: number; to: number }[] = []
  free = 2 ** 40
  opened = 0
  reads = 0
  syncs = 0
  /** The number of completed durable writes. */
  writes = 0
  readonly underWay = new Set<DurableWrite>()
  private world: SimWorld | null = null
  private tree: Tree = new Map([['/', 'folder']])
  private durableTree: Tree = new Map([['/', 'folder']])
  private pending: NameChange[] = []

  attach(world: SimWorld): void {
    this.world = world
    this.handles.clear()
  }

  /** Returns a copy of the disk with the current content of all files, including unsynced data. */
  copy(): CrashDisk {
    const copy = new CrashDisk()
    for (const [path, node] of this.tree) {
      if (node === 'folder') copy.addDir(path)
      else copy.put(path, node.content)
    }
    return copy
  }

  private addDir(path: string): void {
    this.tree.set(path, 'folder')
    this.durableTree.set(path, 'folder')
  }

  /** Simulates a power loss that drops a random part of the unsynced data. Kill the running process first. */
  crash(random: TestRandom): void {
    const lost: NameChange[] = []
    for (const change of this.pending)
      if (random.chance(60) && !lost.some((before) => needs(change, before))) apply(this.durableTree, change)
      else lost.push(change)
    this.pending = []
    for (const write of this.underWay) land(write, random)
    this.underWay.clear()
    // Remove files whose folder is lost.
    for (const path of Array.from(this.durableTree.keys()))
      if (path !== '/' && !hasAncestors(this.durableTree, path)) this.durableTree.delete(path)
    this.tree = new Map(this.durableTree)
    for (const node of this.tree.values()) if (node !== 'folder') tear(node, random)
  }

  /** Simulates a power loss that drops all unsynced data. */
  loseUnsynced(): void {
    this.pending = []
    this.underWay.clear()
    this.tree = new Map(this.durableTree)
    for (const node of this.tree.values())
      if (node !== 'folder') {
        node.volatile = Buffer.from(node.durable)
        node.size = node.durable.length
      }
  }

  /** Simulates a process crash without a power loss. Only writes in progress can be lost. */
  killProcess(random: TestRandom): void {
    for (const write of this.underWay) if (random.chance(50)) land(write, random)
    this.underWay.clear()
  }

  file(path: string): Node {
    const node = this.tree.get(path)
    if (node === undefined || node === 'folder') throw new Error(`no file ${path}`)
    return node
  }

  /** Adds a synced file. */
  put(path: string, content: Uint8Array): void {
    for (let dir = parent(path); dir !== '/'; dir = parent(dir)) {
      this.tree.set(dir, 'folder')
      this.durableTree.set(dir, 'folder')
    }
    const node = new Node()
    node.resize(content.length)
    node.volatile.set(content)
    node.durable = Buffer.from(content)
    this.tree.set(path, node)
    this.durableTree.set(path, node)
  }

  /** Removes a file or folder, durably. */
  drop(path: string): void {
    removeAll(this.tree, path)
    removeAll(this.durableTree, path)
  }

  has(path: string): boolean {
    return this.tree.has(path)
  }

  paths(): string[] {
    return [...this.tree.keys()].sort()
  }

  open(path: string, how: OpenMode, done: Done<File>): void {
    this.later(done, () => this.openBlocking(path, how))
  }

  openBlocking(path: string, how: OpenMode): File {
    this.check('open', path)
    let node = this.tree.get(path)
    if (node === 'folder') throw new IoError('EIO', path, 'it is a folder')
    if (node === undefined) {
      if (how === 'read' || this.tree.get(parent(path)) !== 'folder') throw new IoError('ENOENT', path, 'no such file')
      node = new Node()
      node.modifiedMs = this.nowMs()
      this.change({ kind: 'link', path, node })
    }
    this.opened++
    const file = new SimFile(this, path, node, how)
    if (how === 'create') file.truncateBlocking(0)
    if (this.openFilesBlockRenames) this.handles.add(file)
    return file
  }

  list(path: string, done: Done<readonly DirEntry[]>): void {
    this.later(done, () => {
      if (this.tree.get(path) !== 'folder') throw new IoError('ENOENT', path, 'no such folder')
      const entries: DirEntry[] = []
      for (const [name, node] of this.tree) {
        if (name === path || parent(name) !== path) continue
        const kind = node === 'folder' ? 'directory' : 'file'
        const size = node === 'folder' ? 0 : node.size
        entries.push({
          name: name.slice(name.lastIndexOf('/') + 1),
          kind,
          size,
          modifiedMs: node === 'folder' ? 0 : node.modifiedMs,
        })
      }
      return entries.sort((a, b) => (a.name < b.name ? -1 : 1))
    })
  }

  mkdir(path: string, done: Done<void>): void {
    this.later(done, () => {
      this.check('mkdir', path)
      const names = path.split('/').filter((name) => name !== '')
      names.forEach((_, i) => {
        const dir = `/${names.slice(0, i + 1).join('/')}`
        if (this.tree.get(dir) instanceof Node) throw new IoError('EEXIST', dir, 'it is a file')
        if (!this.tree.has(dir)) this.change({ kind: 'link', path: dir, node: 'folder' })
      })
    })
  }

  rename(from: string, to: string, done: Done<void>): void {
    this.later(done, () => this.renameBlocking(from, to))
  }

  renameBlocking(from: string, to: string): void {
    this.check('rename', from)
    if (!this.tree.has(from)) throw new IoError('ENOENT', from, 'no such file')
    if (this.openFilesBlockRenames && this.isOpen((path) => path === to || path.startsWith(`${from}/`)))
      throw new IoError('EBUSY', from, 'a file is open')
    this.change({ kind: 'rename', from, to })
  }

  private isOpen(matches: (path: string) => boolean): boolean {
    const open = new Set<Node | 'folder'>(Array.from(this.handles, ({ node }) => node))
    return [...this.tree].some(([path, node]) => open.has(node) && matches(path))
  }

  remove(path: string, done: Done<void>): void {
    this.later(done, () => {
      this.check('remove', path)
      if (!this.tree.has(path)) throw new IoError('ENOENT', path, 'no such file')
      this.change({ kind: 'unlink', path })
    })
  }

  syncDir(path: string, done: Done<void>): void {
    this.later(done, () => {
      this.check('syncDir', path)
      if (this.tree.get(path) !== 'folder') throw new IoError('ENOENT', path, 'no such folder')
      const touches = (change: NameChange): boolean =>
        change.kind === 'rename'
          ? parent(change.from) === path || parent(change.to) === path
          : parent(change.path) === path
      const synced = new Set(this.pending.filter(touches))
      for (const change of [...this.pending].reverse())
        if ([...synced].some((later) => needs(later, change))) synced.add(change)
      for (const change of this.pending) if (synced.has(change)) apply(this.durableTree, change)
      this.pending = this.pending.filter((change) => !synced.has(change))
    })
  }

  volume(path: string, done: Done<Volume>): void {
    this.later(done, () => {
      this.checkHang('volume', path)
      return { freeBytes: this.free, totalBytes: 2 ** 40 }
    })
  }

  /** Does the work after a random delay, so that calls can overtake each other. */
  later<T>(done: Done<T>, work: () => T): void {
    const world = this.world as SimWorld
    world.at(world.nowUs + 20 + world.random.below(400), () => {
      let value: T
      try {
        value = work()
      } catch (error) {
        if (error instanceof Hang) return void this.hanging.push(() => this.later(done, work))
        if (!(error instanceof IoError)) throw error
        return done(error, undefined as T)
      }
      done(null, value)
    })
  }

  resume(): void {
    this.hangs = () => false
    for (const call of this.hanging.splice(0)) call()
  }

  checkHang(operation: string, path: string): void {
    if (this.hangs(operation, path)) throw new Hang(`${operation} of ${path} freezes the process`)
  }

  check(operation: string, path: string): void {
    this.checkHang(operation, path)
    const code = this.fault(operation, path)
    if (code !== undefined) throw new IoError(code, path, `injected into ${operation}`)
  }

  nowMs(): number {
    return this.world?.clock.wallMs() ?? 0
  }

  private change(change: NameChange): void {
    apply(this.tree, change)
    // Pending changes in a renamed folder move with it.
    if (change.kind === 'rename') this.pending = this.pending.map((before) => moved(before, change))
    this.pending.push(change)
  }
}

function moved(change: NameChange, { from, to }: { readonly from: string; readonly to: string }): NameChange {
  const move = (path: string): string => (path.startsWith(`${from}/`) ? to + path.slice(from.length) : path)
  if (change.kind === 'rename') return { ...change, from: move(change.from), to: move(change.to) }
  return { ...change, path: move(change.path) }
}

/** Whether a change depends on an earlier one that renamed or removed a folder of the same name. */
function needs(change: NameChange, before: NameChange): boolean {
  if (before.kind === 'link' || change === before) return false
  const gone = before.kind === 'rename' ? before.from : before.path
  const path = change.kind === 'rename' ? change.to : change.path
  return path === gone || path.startsWith(`${gone}/`)
}

function parent(path: string): string {
  return path.slice(0, Math.max(1, path.lastIndexOf('/')))
}

function hasAncestors(tree: Tree, path: string): boolean {
  for (let above = parent(path); above !== '/'; above = parent(above)) if (tree.get(above) !== 'folder') return false
  return true
}

function apply(tree: Tree, change: NameChange): void {
  if (change.kind === 'link') return void tree.set(change.path, change.node)
  if (change.kind === 'unlink') return removeAll(tree, change.path)
  const node = tree.get(change.from)
  if (node === undefined) return
  removeAll(tree, change.to)
  if (node !== 'folder') {
    tree.delete(change.from)
    return void tree.set(change.to, node)
  }
  for (const [path, moved] of Array.from(tree))
    if (path === change.from || path.startsWith(`${change.from}/`)) {
      tree.delete(path)
      tree.set(change.to + path.slice(change.from.length), moved)
    }
}

function removeAll(tree: Tree, path: string): void {
  if (tree.get(path) !== 'folder') return void tree.delete(path)
  for (const name of Array.from(tree.keys())) if (name === path || name.startsWith(`${path}/`)) tree.delete(name)
}

/**
 * Simulates a power loss on one file. Each sector randomly keeps either its synced or its latest content, and the file
 * size ends up anywhere between the synced and the latest size.
 */
function tear(node: Node, random: TestRandom): void {
  const { durable, content } = node
  const low = Math.min(durable.length, content.length)
  const high = Math.max(durable.length, content.length)
  const size = [durable.length, content.length, low + random.below(high - low + 1)][random.below(3)] ?? low
  const after = Buffer.alloc(size)
  durable.copy(after)
  for (let at = 0; at < size; at += SECTOR)
    if (at < content.length && random.chance(70)) content.copy(after, at, at, Math.min(at + SECTOR, size))
  node.durable = after
  node.volatile = Buffer.from(after)
  node.size = size
}

class SimFile implements File {
  readonly path: string
  private readonly disk: CrashDisk
  readonly node: Node
  private readonly how: OpenMode
  private closed = false
  private poisoned: IoError | null = null

  // oxlint-disable-next-line max-params -- a constructor that one place calls.
  constructor(disk: CrashDisk, path: string, node: Node, how: OpenMode) {
    this.disk = disk
    this.path = path
    this.node = node
    this.how = how
  }

  get size(): number {
    return this.node.size
  }

  appendBlocking(parts: readonly Uint8Array[]): void {
    this.checkWritable('append')
    let at = this.node.size
    this.node.resize(at + parts.reduce((sum, part) => sum + part.length, 0))
    for (const part of parts) {
      this.node.volatile.set(part, at)
      at += part.length
    }
    this.node.modifiedMs = this.disk.nowMs()
  }

  writeAt(at: number, parts: readonly Uint8Array[], done: Done<void>): void {
    if (this.closed) return this.disk.later(done, () => this.refuse())
    if (this.how !== 'overwrite') throw new Error('the file is not open to overwrite')
    const write = { node: this.node, at, parts }
    this.disk.underWay.add(write)
    this.disk.later(done, () => {
      this.disk.checkHang('write', this.path)
      this.disk.underWay.delete(write)
      if (this.poisoned !== null) throw this.poisoned
      try {
        this.disk.check('write', this.path)
      } catch (error) {
        if ((error as IoError).code !== 'ENOSPC') this.poisoned = error as IoError
        throw error
      }
      this.disk.writes++
      // Read the buffers only when the write completes, to catch code that modifies them while it is in flight.
      this.node.overwrite(at, Buffer.concat(parts))
    })
  }

  read(at: number, into: Uint8Array, done: Done<number>): void {
    if (this.closed) return this.disk.later(done, () => this.refuse())
    this.disk.reads++
    this.disk.later(done, () => {
      this.disk.check('read', this.path)
      return this.copy(at, into)
    })
  }

  readBlocking(at: number, into: Uint8Array): number {
    if (this.closed) this.refuse()
    this.disk.check('read', this.path)
    this.disk.reads++
    return this.copy(at, into)
  }

  private copy(at: number, into: Uint8Array): number {
    const end = Math.min(at + into.length, this.node.size)
    if (end <= at) return 0
    into.set(this.node.volatile.subarray(at, end))
    return end - at
  }

  truncateBlocking(size: number): void {
    this.checkWritable('truncate')
    this.node.resize(size)
    this.node.modifiedMs = this.disk.nowMs()
  }

  setModifiedMs(timeMs: number): void {
    this.node.modifiedMs = timeMs
  }

  sync(done: Done<void>): void {
    if (this.closed) return this.disk.later(done, () => this.refuse())
    const content = this.node.synced()
    this.disk.syncs++
    this.disk.later(done, () => {
      this.disk.checkHang('sync', this.path)
      if (this.poisoned !== null) throw this.poisoned
      try {
        this.disk.check('sync', this.path)
      } catch (error) {
        this.poisoned = error as IoError
        throw error
      }
      this.node.durable = content
    })
  }

  evict(from: number, to: number): void {
    const { durable, content } = this.node
    if (to > content.length || !durable.subarray(from, to).equals(content.subarray(from, to)))
      throw new Error(`unsynced bytes of ${this.path} are evicted`)
    this.disk.evicted.push({ from, to })
  }

  close(done: Done<void>): void {
    if (this.closed) return this.disk.later(done, () => this.refuse())
    this.closed = true
    this.disk.opened--
    this.disk.later(done, () => void this.disk.handles.delete(this))
  }

  private refuse(): never {
    throw new IoError('ECLOSED', this.path, 'it is closed')
  }

  private checkWritable(operation: string): void {
    if (this.closed) this.refuse()
    if (this.how === 'read' || this.how === 'overwrite')
      throw new IoError('EACCES', this.path, `it is open to ${this.how}`)
    this.disk.check(operation, this.path)
  }
}
