import { spawn } from 'node:child_process'
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { ACCEPT_DAMAGED_LOG } from '@millrace/base'
import type { Entry, RaftStore, RaftStoreState, RaftWrite } from '@millrace/base'
import { LevelStoreFactory, MemoryLogger, SystemClock, SystemTimers } from '../src/index.ts'
import { awaitCall, untilReal } from './contract/index.ts'
import { temporaryDirectory } from './contracts.ts'

const env = { until: untilReal, end: async () => {} }
const VOTER = { id: 1, directoryId: 'AAAAAAAAAAAAAAAAAAAAAg' }

let directory: ReturnType<typeof temporaryDirectory>
let path: string
let log: MemoryLogger

beforeEach(() => {
  directory = temporaryDirectory()
  path = join(directory.path, 'raft')
  log = new MemoryLogger()
})
afterEach(() => directory.remove())

function open(at = path): Promise<RaftStore> {
  const timers = new SystemTimers(new SystemClock())
  return awaitCall<RaftStore>(env, (done) => new LevelStoreFactory({ timers, log }).open(at, done))
}

function load(store: RaftStore): Promise<RaftStoreState> {
  return awaitCall<RaftStoreState>(env, (done) => store.load(done))
}

function close(store: RaftStore): Promise<void> {
  return awaitCall<void>(env, (done) => store.close(done))
}

function write(store: RaftStore, change: Omit<RaftWrite, 'token'>): Promise<void> {
  return awaitCall<void>(env, (done) => store.write({ token: 0, ...change }, done))
}

function entry(index: number, bytes = 100): Entry {
  return { index, term: 3, kind: 'data', payload: new Uint8Array(bytes).fill(index) }
}

/** Creates a store, writes ten entries in separate batches, and closes it. */
async function filled(): Promise<void> {
  const store = await open()
  await write(store, { hardState: { term: 3, votedFor: VOTER } })
  for (let index = 1; index <= 10; index++) await write(store, { append: [entry(index)] })
  await close(store)
}

/** Opens the store, reads its state and closes it. */
async function reopened(at = path): Promise<RaftStoreState> {
  const store = await open(at)
  const state = await load(store)
  await close(store)
  return state
}

function levelFiles(suffix: string, at = path): string[] {
  const level = join(at, readdirSync(at).find((name) => name.startsWith('log-')) as string)
  return readdirSync(level)
    .filter((name) => name.endsWith(suffix))
    .map((name) => join(level, name))
    .filter((file) => statSync(file).size > 0)
}

function flip(file: string, at: number): void {
  const bytes = readFileSync(file)
  bytes[at] = (bytes[at] as number) ^ 0x10
  writeFileSync(file, bytes)
}

async function readAll(store: RaftStore): Promise<number[][]> {
  const entries = await awaitCall<readonly Entry[]>(env, (done) => store.read(1, 10, 1 << 20, done))
  return entries.map(({ payload }) => [...payload])
}

/**
 * Opens the store and returns the damage that it reports. A damaged store should start over with an empty log, so the
 * result is null if the store still has entries, or reports no damage.
 */
async function damage(): Promise<string | null> {
  const state = await reopened()
  return state.damage === null || state.lastIndex > 0 ? null : state.damage.reason
}

describe('a damaged Raft store', () => {
  test('begins an empty log, keeps term and vote, and keeps the old log for inspection', async () => {
    await filled()
    const [wal] = levelFiles('.log')
    truncateSync(wal as string, Math.floor(statSync(wal as string).size * 0.6))
    const state = await reopened()
    expect(state.damage?.reason).toMatch(/has lost its last \d+ writes/)
    expect(state).toMatchObject({ firstIndex: 1, lastIndex: 0, hardState: { term: 3, votedFor: VOTER } })
    expect(readdirSync(path).sort()).toEqual(['damaged-1', 'log-2', 'quorum-state', 'quorum-state.damaged-1'])
    expect(log.lines.map(({ level, event }) => `${level} ${event}`)).toContain(
      'error the metadata log is damaged; it is kept as damaged-1, and a new log begins empty',
    )
  })

  test('reports the damage at every start, also with new entries, until the node writes healed', async () => {
    await filled()
    rmSync(join(path, 'quorum-state'))
    expect(await damage()).toMatch(/missing/)
    let store = await open()
    await write(store, { append: [entry(1), entry(2)] })
    await close(store)
    store = await open()
    expect(await load(store)).toMatchObject({ lastIndex: 2, damage: { reason: expect.stringMatching(/missing/) } })
    await write(store, { healed: true })
    await close(store)
    expect(await reopened()).toMatchObject({ lastIndex: 2, damage: null })
  })

  test.each(['CURRENT', 'MANIFEST-000002', '.'])('is detected when %s is missing', async (name) => {
    await filled()
    await reopened()
    const [level] = readdirSync(path).filter((entry) => entry.startsWith('log-'))
    const victim =
      name === '.'
        ? ''
        : (readdirSync(join(path, level as string)).find((file) => file.startsWith(name.slice(0, 7))) as string)
    rmSync(join(path, level as string, victim), { recursive: true })
    expect(await damage()).toMatch(/^LevelDB cannot read/)
  })

  test('is detected when the last write is missing', async () => {
    await filled()
    cpSync(path, `${path}-before`, { recursive: true })
    const store = await open()
    await write(store, { append: [entry(11)] })
    await close(store)
    const newest = readFileSync(join(path, 'quorum-state'))
    rmSync(path, { recursive: true })
    cpSync(`${path}-before`, path, { recursive: true })
    writeFileSync(join(path, 'quorum-state'), newest)
    expect(await damage()).toMatch(/has lost its last 1 writes/)
  })

  test('is detected after a changed byte or a truncation anywhere, unless the content is unaffected', async () => {
    await filled()
    const store = await open()
    const whole = await load(store)
    const contents = await readAll(store)
    await close(store)
    const files = [...levelFiles(''), join(path, 'quorum-state')].map((file) => file.slice(path.length))
    let damaged = 0
    for (let round = 0; round < 60; round++) {
      const copy = `${path}-${round}`
      cpSync(path, copy, { recursive: true })
      const file = copy.concat(files[round % files.length] as string)
      const at = Math.floor((statSync(file).size * ((round * 37) % 60)) / 60)
      if (round % 3 === 0) truncateSync(file, at)
      else flip(file, at)
      const victim = await open(copy)
      const state = await load(victim)
      if (state.damage !== null) damaged++
      const { hardState } = state
      const empty = { hardState, firstIndex: 1, lastIndex: 0, lastTerm: 0, damage: state.damage }
      expect(state, `${file} at ${at}`).toEqual(state.damage === null ? whole : empty)
      const read = state.damage === null ? await readAll(victim) : contents
      expect(read).toEqual(contents)
      await close(victim)
      rmSync(copy, { recursive: true })
    }
    expect(damaged).toBeGreaterThan(10)
  })

  test('is detected when a byte of a table file is changed', async () => {
    const store = await open()
    for (let index = 1; index <= 40; index++) await write(store, { append: [entry(index, 500_000)] })
    await close(store)
    await reopened()
    const [table] = levelFiles('.ldb')
    expect(table).toBeDefined()
    flip(table as string, Math.floor(statSync(table as string).size / 2))
    expect(await damage()).toMatch(/entry \d+ is (missing|corrupt)|LevelDB cannot read|ends at/)
  })

  test.each(['before', 'after'])('is used as it is, once, if the operator accepts it %s it was found', async (when) => {
    await filled()
    cpSync(path, `${path}-backup`, { recursive: true })
    const store = await open()
    await write(store, { hardState: { term: 4, votedFor: VOTER } })
    await close(store)
    cpSync(join(path, 'quorum-state'), join(`${path}-backup`, 'quorum-state'))
    path = `${path}-backup`
    if (when === 'after') await damage()
    writeFileSync(join(path, ACCEPT_DAMAGED_LOG), '')
    expect(await reopened()).toMatchObject({ lastIndex: 10, hardState: { term: 4, votedFor: VOTER }, damage: null })
    rmSync(join(path, 'quorum-state'))
    expect(await damage()).toMatch(/missing/)
  })

  test('stays damaged if the operator accepts a log that cannot be read', async () => {
    await filled()
    rmSync(join(path, 'log-1', 'CURRENT'))
    await damage()
    writeFileSync(join(path, ACCEPT_DAMAGED_LOG), '')
    expect(await damage()).toMatch(/^LevelDB cannot read/)
    expect(log.lines.at(-1)?.event).toContain('cannot accept the damaged metadata log')
  })

  test('keeps only the last three damaged logs', async () => {
    await filled()
    for (let time = 0; time < 5; time++) {
      rmSync(join(path, 'quorum-state'))
      expect(await damage()).toMatch(/missing/)
      const store = await open()
      await write(store, { append: [entry(1)] })
      await close(store)
    }
    expect(readdirSync(path).filter((name) => name.startsWith('damaged-'))).toEqual([
      'damaged-3',
      'damaged-4',
      'damaged-5',
    ])
  })
})

describe('the quorum-state file', () => {
  test('contains the state as readable text', async () => {
    await filled()
    const text = readFileSync(join(path, 'quorum-state'), 'latin1')
    expect(text).toContain('"hardState":{"term":3,"votedFor":{"id":1,')
    expect(text.length).toBe(8192)
  })

  test('may be one write behind the log, as after a crash between the two syncs, but not two', async () => {
    await filled()
    const behind: Buffer[] = []
    const store = await open()
    for (let index = 11; index <= 13; index++) {
      behind.push(readFileSync(join(path, 'quorum-state')))
      await write(store, { append: [entry(index)] })
    }
    await close(store)
    writeFileSync(join(path, 'quorum-state'), behind[2] as Buffer)
    expect(await reopened()).toMatchObject({ lastIndex: 13, damage: null })
    writeFileSync(join(path, 'quorum-state'), behind[1] as Buffer)
    expect(await damage()).toMatch(/quorum-state is 2 writes older/)
  })

  test('can be read when one slot was written incompletely', async () => {
    await filled()
    const bytes = readFileSync(join(path, 'quorum-state'))
    // Corrupt the second slot, which holds the last write (sequence 11).
    writeFileSync(join(path, 'quorum-state'), Buffer.concat([bytes.subarray(0, 4096), Buffer.alloc(4096, 0xff)]))
    expect(await reopened()).toMatchObject({ lastIndex: 10, hardState: { term: 3 }, damage: null })
  })

  test('is corrupt when neither slot can be read; the vote is then read from the log', async () => {
    await filled()
    writeFileSync(join(path, 'quorum-state'), Buffer.alloc(8192, 0xff))
    const state = await reopened()
    expect(state).toMatchObject({
      lastIndex: 0,
      hardState: { term: 3, votedFor: VOTER },
      damage: { reason: 'quorum-state is corrupt' },
    })
  })

  test('is created again when the creation of the store was interrupted', async () => {
    await close(await open())
    rmSync(join(path, 'quorum-state'))
    expect(await reopened()).toMatchObject({ lastIndex: 0, damage: null })
    expect(existsSync(join(path, 'quorum-state'))).toBe(true)
  })

  test('has one new sequence number for all writes of a turn', async () => {
    const store = await open()
    const sequence = (): number[] =>
      [...readFileSync(join(path, 'quorum-state'), 'latin1').matchAll(/"sequence":(\d+)/g)].map((match) =>
        Number(match[1]),
      )
    let done = 0
    for (let index = 1; index <= 50; index++) store.write({ token: index, append: [entry(index)] }, () => void done++)
    await untilReal(() => done === 50, 'all writes')
    expect(Math.max(...sequence())).toBe(1)
    await close(store)
  })
})

describe('a Raft store that is already open', () => {
  test('cannot be opened again, and does not count as damaged', async () => {
    const store = await open()
    await write(store, { append: [entry(1)] })
    await expect(open()).rejects.toMatchObject({ code: 'EACCES' })
    await write(store, { append: [entry(2)] })
    await close(store)
    expect(await reopened()).toMatchObject({ lastIndex: 2, damage: null })
  })
})

test('a killed process loses no completed write', async () => {
  const program = join(import.meta.dirname, 'programs', 'write-raft-store.ts')
  for (let lifecycle = 0; lifecycle < 3; lifecycle++) {
    const child = spawn(process.execPath, [program, path], { stdio: ['ignore', 'pipe', 'inherit'] })
    let printed = ''
    child.stdout.on('data', (chunk: Buffer) => (printed += chunk.toString()))
    await untilReal(() => printed.length > 400, 'some writes')
    child.kill('SIGKILL')
    await new Promise((resolve) => child.once('close', resolve))
    const acknowledged = Number(printed.trimEnd().split('\n').at(-1))
    const store = await open()
    const state = await load(store)
    expect(state.damage).toBeNull()
    expect(state.lastIndex).toBeGreaterThanOrEqual(acknowledged)
    expect(state.hardState?.term).toBe(state.lastIndex)
    await close(store)
  }
})
