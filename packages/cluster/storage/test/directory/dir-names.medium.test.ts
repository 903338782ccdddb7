import assert from 'node:assert/strict'
import { describe, expect, inject, it } from 'vitest'
import { randomUuid } from '@millrace/base'
import type { LogDirectoryOptions, PartitionLog } from '../../src/index.ts'
import type { CrashDisk } from '../crash-disk.ts'
import { batchAt, type Opened, openDirectory, readAll, Reports, SMALL } from '../log-fixture.ts'
import { SimWorld, TestRandom } from '../sim-world.ts'

const OPTIONS = { journalFileBytes: 8192, tailCacheBytes: 0 }
const NOTE = Buffer.from('kept by the operator')

function dirOf(log: PartitionLog): string {
  return log.inspection.segments[0]!.logPath.replace(/\/[^/]+$/, '')
}

/** A log directory that is reopened by successive processes, with the expected content of its logs. */
class Directory {
  opened: Opened
  logs: PartitionLog[] = []
  private starts = 0

  constructor(seed = 1, options: Partial<LogDirectoryOptions> = {}) {
    this.opened = openDirectory(new SimWorld(seed), { ...OPTIONS, ...options })
  }

  get disk(): CrashDisk {
    return this.opened.world.disk
  }

  /** Creates the logs at the same time, and writes to them. */
  create(...partitions: (readonly [topic: string, partition: number])[]): PartitionLog[] {
    const { world, directory } = this.opened
    const made: PartitionLog[] = []
    for (const [topic, partition] of partitions) {
      const ids = { topic, topicId: randomUuid(world.random), partition }
      directory.create({ ...ids, config: SMALL, startOffset: 0, events: new Reports() }, (error, log) => {
        if (error !== null) throw error
        made.push(log)
      })
    }
    world.until(() => made.length === partitions.length)
    for (const log of made) this.write(log, 1 + world.random.below(3))
    this.logs.push(...made)
    return made
  }

  write(log: PartitionLog, count: number): void {
    for (let i = 0; i < count; i++) {
      log.append([batchAt({ at: log.endOffset, bytes: 50 + log.topic.length })], 0)
      if (this.opened.directory.journalWrites !== null) this.opened.world.until(() => log.durableEnd === log.endOffset)
    }
  }

  delete(log: PartitionLog): void {
    this.logs = this.logs.filter((other) => other !== log)
    this.opened.directory.delete(log)
    this.opened.world.run(2_000_000)
  }

  /** Restarts and checks that the logs are exactly the same. `between` runs while the process is down. */
  restart(how: 'stop' | 'crash', between = (): void => {}): void {
    const { world, directory } = this.opened
    const contents = (logs: readonly PartitionLog[]): string[] =>
      logs.map((log) => `${log.topic} ${log.partition} ${log.topicId} ${readAll(this.opened.world, log).length}`).sort()
    const before = contents(this.logs)
    if (how === 'stop') world.awaitCall<void>((done) => directory.close(done))
    world.kill()
    if (how === 'crash') world.disk.loseUnsynced()
    between()
    this.opened = openDirectory(new SimWorld(100 + ++this.starts, world.disk), OPTIONS)
    this.logs = [...this.opened.found.logs]
    for (const log of this.logs) log.configure(SMALL)
    this.opened.world.run(100_000)
    assert.deepEqual([this.opened.found.damaged, contents(this.logs)], [[], before])
  }

  copy(from: string, to: string): void {
    for (const path of this.filesIn(from)) this.disk.put(to + path.slice(from.length), this.disk.file(path).content)
  }

  filesIn(dir: string): string[] {
    return this.disk.paths().filter((path) => path.startsWith(`${dir}/`))
  }

  get names(): string[] {
    return this.disk.paths().flatMap((path) => /^\/data\/([^/]+)$/.exec(path)?.[1] ?? [])
  }

  mentions(name: string): number {
    return this.opened.world.lines.filter(({ event }) => event.includes('unrecognized') && event.includes(name)).length
  }
}

describe('the folder of a log', () => {
  it("has Kafka's name, unless that is reserved or differs only in case from another", () => {
    const one = new Directory()
    one.create(['orders', 0], ['Orders', 0], ['Orders', 1], ['journal', 0], ['JOURNAL', 1], ['stray', 0])
    one.restart('crash')
    expect(one.names.filter((name) => /-\d/.test(name)).map((name) => name.replace(/\+.*/, '+'))).toEqual(
      expect.arrayContaining(['orders-0', 'Orders-0+', 'Orders-1', 'journal-0', 'journal-0+', 'JOURNAL-1+', 'stray-0']),
    )
  })

  it('is used if an older release created it for a topic named "journal", and the journal avoids that name', () => {
    const one = new Directory()
    const [log] = one.create(['journal', 1])
    const dir = dirOf(log!)
    one.restart('stop', () => {
      one.copy(dir, '/data/journal-1')
      one.disk.drop(dir)
    })
    one.write(one.logs[0]!, 8)
    expect(one.names).toContain('journal-2')
    one.restart('crash')
  })
})

it.each(['journal-1', 'journal-1/note'])('the journal avoids %s, which appears while it runs', (name) => {
  const one = new Directory()
  one.disk.put(`/data/${name}`, NOTE)
  const [log] = one.create(['orders', 0])
  one.write(log!, 8)
  expect(one.names).toContain('journal-2')
  one.restart('crash')
  expect(NOTE.equals(one.disk.file(`/data/${name}`).content)).toBe(true)
})

describe('a creation that fails and cannot remove its folder', () => {
  it.each([1, 2, 3, 4])('leaves nothing that startup would pick over the log of the next attempt, seed %i', (seed) => {
    const one = new Directory(seed)
    one.disk.fault = (call, path) =>
      call === 'remove' || (call === 'syncDir' && path === '/data') ? 'EMFILE' : undefined
    for (let attempt = 0; attempt < 2; attempt++) expect(() => one.create(['journal', 5])).toThrow('EMFILE')
    one.disk.fault = () => undefined
    one.create(['journal', 5])
    one.restart('stop')
    expect(one.mentions('')).toBe(0)
  })
})

describe('startup', () => {
  it.each(['stop', 'crash'] as const)('after a %s leaves copies of a log alone, and reports them once', (how) => {
    const one = new Directory()
    const [log] = one.create(['orders', 0])
    one.opened.world.run(20_000_000)
    one.write(log!, 2)
    const dated = ['backup-20261226', 'orders-20261226']
    const copies = ['orders-0.bak', 'orders-copy-0', ...dated, 'saved-1/orders-0', 'orders-0.to-delete']
    const state = (): unknown =>
      copies.map((name) => one.filesIn(`/data/${name}`).map((path) => [path, one.disk.file(path).content.join()]))
    let before: unknown
    one.restart(how, () => {
      for (const name of copies) one.copy('/data/orders-0', `/data/${name}`)
      before = state()
    })
    expect(state()).toEqual(before)
    expect(copies.map((name) => one.mentions(name.split('/')[0]!))).toEqual(copies.map(() => 1))
  })

  it('does not touch a copy that is named after a date, even if the original is gone', () => {
    const one = new Directory()
    const [log] = one.create(['orders', 0])
    one.restart('stop', () => one.copy(dirOf(log!), '/data/backup-20261226'))
    one.delete(one.logs[0]!)
    one.disk.fault = (_, path) => (path.includes('backup') ? 'EACCES' : undefined)
    one.restart('crash')
    expect(one.mentions('backup')).toBe(1)
  })

  // With `age: 0`, the crash comes before the first checkpoint. Startup then cannot tell the original directory from
  // the copy, and opens both.
  it.each([
    { age: 0, opened: 4 },
    { age: 20_000_000, opened: 3 },
  ])('opens the new logs of a topic whose suffixed folder was copied after $age us', ({ age, opened }) => {
    const one = new Directory()
    one.create(['orders', 0])
    const [log] = one.create(['Orders', 0])
    one.opened.world.run(age)
    const request = {
      topic: 'Orders',
      topicId: log!.topicId,
      partition: 1,
      config: SMALL,
      startOffset: 0,
      events: new Reports(),
    }
    const other = one.opened.world.awaitCall<PartitionLog>((done) => one.opened.directory.create(request, done))
    one.write(other, 2)
    one.opened.world.kill()
    one.copy(dirOf(log!), dirOf(log!).replace('Orders', 'saved-Orders'))
    const { logs } = openDirectory(new SimWorld(2, one.disk), OPTIONS).found
    expect(logs.filter(({ topic }) => topic === 'Orders')).toHaveLength(2)
    expect(logs).toHaveLength(opened)
  })

  it("moves a partition's second suffixed folder aside, so that it cannot displace a later log", () => {
    const one = new Directory()
    const [log] = one.create(['journal', 5])
    one.restart('stop', () => one.copy(dirOf(log!), '/data/journal-5+ffffffffffffffff'))
    one.delete(one.logs[0]!)
    one.restart('stop')
    expect(one.filesIn('/data/stray').filter((path) => path.endsWith('.log'))).toHaveLength(1)
  })

  it('reports nothing in a directory without foreign files', () => {
    const one = new Directory()
    one.write(one.create(['orders', 0], ['journal', 0])[0]!, 40)
    one.restart('crash')
    expect(one.mentions('')).toBe(0)
  })
})

describe('with random names and foreign files', () => {
  const LONG = 'x'.repeat(248)
  const TOPICS = ['journal', 'Journal', 'a', 'A', 'a-0', 'stray', 'a-0.ff-delete', 'notes', `${LONG}a`, `${LONG}A`]
  const PARTITIONS = [0, 0, 1, 1_000_000]
  const FOREIGN = [
    'notes-0',
    'a-1/note',
    'A-0/old/note',
    'journal-3',
    'journal-4/note',
    'to-delete/note',
    'lost+found/#1',
  ]
  const IN_DIR = ['note.tmp', 'note.deleted', 'note.new', 'note.cleaned', '00000000000000000000.log.bak', 'old/note']
  const first = Number(process.env['MILLRACE_SEED'] ?? 1)

  it.each(Array.from({ length: 2 * inject('depth') }, (_, at) => first + at))('nothing is lost, seed %i', (seed) => {
    const random = new TestRandom(seed)
    const pick = <T>(from: readonly T[]): T => from[random.below(from.length)]!
    const one = new Directory(seed)
    const notes = new Set<unknown>()
    const put = (path: string): void => {
      one.disk.put(path, NOTE)
      notes.add(one.disk.file(path))
    }
    one.restart('stop', () => FOREIGN.filter(() => random.chance(60)).forEach((name) => put(`/data/${name}`)))
    for (let step = 0; step < 25; step++) {
      const [topic, partition, log] = [pick(TOPICS), pick(PARTITIONS), pick(one.logs) as PartitionLog | undefined]
      const roll = random.below(10)
      if (roll < 5 || log === undefined) {
        if (!one.logs.some((other) => other.topic === topic && other.partition === partition))
          one.create([topic, partition])
      } else if (roll < 7) {
        const path = log.inspection.segments[0]!.logPath.replace(/[^/]+$/, pick(IN_DIR))
        if (!one.disk.has(path)) put(path)
      } else if (roll < 8) one.delete(log)
      else one.restart(pick(['stop', 'crash']))
      expect(one.names.filter((name) => name.length > 255)).toEqual([])
    }
    one.restart('crash')
    const dirs = one.logs.map((log) => log.inspection.segments[0]!.logPath.toLowerCase())
    expect(new Set(dirs).size).toBe(dirs.length)
    const kept = one.disk.paths().filter((path) => {
      try {
        return notes.has(one.disk.file(path)) && NOTE.equals(one.disk.file(path).content)
      } catch {
        return false
      }
    })
    expect(kept).toHaveLength(notes.size)
  })
})
