import { basename, dirname, join, normalize, sep } from 'node:path'
import type { Database, Disk, KeyRange } from '../../src/run/world.ts'

/** What a process needs to use a `MemoryDisk`. */
export interface MountOptions {
  /**
   * Awaited before each disk operation, to simulate latency. For a killed process it never resolves, so the operation
   * never happens.
   */
  readonly wait: () => Promise<void>
  /** Called after each write to a database. */
  readonly written?: (directory: string) => void
}

const LOG = 'current.log'

/**
 * An in-memory disk with a fake LevelDB. The fake appends each write as a line to a log file, and converts that log to
 * an immutable table file when the database is next opened. A simulated power failure affects only the logs. Bytes are
 * kept as Latin-1 strings.
 */
export class MemoryDisk {
  /** While this is set, each call that needs space fails. */
  isFull = false
  private readonly name: string
  private readonly files = new Map<string, string>()
  /** The process that holds the lock on each open database. */
  private readonly locks = new Map<string, MountOptions>()

  constructor(name: string) {
    this.name = name
  }

  /**
   * Returns a view of the disk for one simulated process. Disposing of the view releases that process's database locks,
   * as a process exit would.
   */
  mount(process: MountOptions): Disk & Disposable {
    const { files, locks } = this
    const call = <T>(run: () => T): Promise<T> => process.wait().then(run)
    const grow = <T>(run: () => T): Promise<T> => call(() => (this.isFull ? fail('ENOSPC', this.name) : run()))
    return {
      identify: (directory) => `${this.name}:${basename(directory)}`,
      mkdir: () => process.wait(),
      list: (directory) => call(() => [...new Set(this.below(directory).map((name) => name.split(sep)[0] ?? ''))]),
      modifiedAt: () => call(() => Infinity),
      readFile: (path) => call(() => toBytes(files.get(path) ?? fail('ENOENT', path))),
      writeFile: (path, content) => grow(() => void files.set(path, toText(content))),
      rename: (from, to) => call(() => this.move(from, to)),
      remove: (path) => call(() => this.remove(path)),
      hasDatabase: (directory) => files.has(join(directory, 'CURRENT')),
      openDatabase: (directory) => grow(() => this.open(directory, process)),
      copyDatabase: (from, to) => grow(() => this.copy(from, to)),
      [Symbol.dispose]: () => locks.forEach((owner, directory) => owner === process && locks.delete(directory)),
    }
  }

  /**
   * Simulates a power failure by dropping the unsynced writes for which `isLost` returns true. Each database's writes
   * are numbered from 0.
   */
  powerCut(isLost: (write: number, directory: string) => boolean): void {
    for (const [path, content] of this.files)
      if (basename(path) === LOG)
        this.files.set(
          path,
          splitLines(content)
            .filter((_, write) => !isLost(write, dirname(path)))
            .join(''),
        )
  }

  wipe(): void {
    this.files.clear()
  }

  private open(directory: string, process: MountOptions): Database {
    const { files, locks } = this
    if (locks.has(directory)) fail('LEVEL_LOCKED', directory)
    locks.set(directory, process)
    const [values, log] = [this.recover(directory), join(directory, LOG)]
    let isOpen = true
    const checked = (): Map<string, string> => (isOpen ? values : fail('LEVEL_DATABASE_NOT_OPEN', directory))
    const entries: Database['entries'] = async (range) => {
      const found = scan(checked(), range)
      await process.wait()
      return found
    }
    return {
      get isOpen() {
        return isOpen
      },
      get(key) {
        const value = checked().get(toText(key))
        return value === undefined ? undefined : toBytes(value)
      },
      entries,
      write: async (changes) => {
        const line = `${JSON.stringify(changes.map(([key, value]) => [toText(key), value && toText(value)]))}\n`
        await process.wait()
        if (this.isFull) fail('ENOSPC', log)
        replay(checked(), line)
        files.set(log, (files.get(log) ?? '') + line)
        process.written?.(directory)
      },
      size: async (gte, lt) => Buffer.concat((await entries({ gte, lt, limit: Infinity })).flat()).length,
      async close() {
        if (!isOpen) return
        isOpen = false
        await process.wait()
        locks.delete(directory)
      },
    }
  }

  private recover(directory: string): Map<string, string> {
    const read = (name: string): string => this.files.get(join(directory, name)) ?? ''
    const tables = Number(read('CURRENT')) + 1
    const written = { [`${tables}.ldb`]: read(LOG), [LOG]: '', CURRENT: `${tables}` }
    for (const [name, content] of Object.entries(written)) this.files.set(join(directory, name), content)
    const values = new Map<string, string>()
    for (let table = 1; table <= tables; table++) replay(values, read(`${table}.ldb`))
    return values
  }

  private below(directory: string): string[] {
    const prefix = normalize(directory + sep)
    return [...this.files.keys()].flatMap((path) => (path.startsWith(prefix) ? path.slice(prefix.length) : []))
  }

  private copy(from: string, to: string): void {
    for (const name of this.below(from)) this.files.set(join(to, name), this.files.get(join(from, name)) ?? '')
  }

  private move(from: string, to: string): void {
    this.copy(from, to)
    this.remove(from)
  }

  private remove(path: string): void {
    for (const name of ['', ...this.below(path)]) this.files.delete(join(path, name))
  }
}

function replay(values: Map<string, string>, log: string): void {
  for (const line of splitLines(log))
    for (const [key, value] of JSON.parse(line) as [string, string | null][])
      if (value === null) values.delete(key)
      else values.set(key, value)
}

function scan(values: ReadonlyMap<string, string>, range: KeyRange): [Buffer, Buffer][] {
  const [gte, gt, lte, lt] = [range.gte, range.gt, range.lte, range.lt].map((bound) => bound && toText(bound))
  const keys = [...values.keys()]
    .filter((key) => key >= (gte ?? gt ?? key) && key <= (lte ?? lt ?? key) && key !== gt && key !== lt)
    .sort()
  if (range.reverse === true) keys.reverse()
  return keys.slice(0, range.limit).map((key) => [toBytes(key), toBytes(values.get(key) ?? '')])
}

function splitLines(log: string): string[] {
  return log.match(/[^\n]*\n/g) ?? []
}

function toText(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('latin1')
}

function toBytes(text: string): Buffer {
  return Buffer.from(text, 'latin1')
}

function fail(code: string, path: string): never {
  throw Object.assign(new Error(`${code}: ${path}`), { code })
}
