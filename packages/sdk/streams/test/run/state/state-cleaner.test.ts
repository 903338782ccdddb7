import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdir, utimes } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { purgeWorker } from '../../../src/run/erasure/worker-erasures.ts'
import { PROCESS } from '../../../src/run/process-world.ts'
import { type Standby, Standbys } from '../../../src/run/state/standby.ts'
import { StateCleaner } from '../../../src/run/state/state-cleaner.ts'
import { State } from '../../../src/run/state/state.ts'
import { runSettings } from '../../../src/run/options.ts'
import { openState, stateFolder } from '../workers.ts'

const { log } = runSettings(PROCESS, { bootstrap: ['localhost:9092'], stateDir: 'state' }, 'app')

/**
 * Makes a directory look two days old. A directory that is in use can look this old too, because writing to its files
 * does not update its mtime.
 */
async function age(path: string): Promise<void> {
  const before = new Date(Date.now() - 2 * 86_400_000)
  await utimes(path, before, before)
}

it('a worker that starts deletes old leftovers, but no state of global tables that another one has open', async () => {
  const directory = await stateFolder()
  const [used, unused, recent, download] = ['global@0', 'global@1', 'global@2', 'orders-0@download'].map((name) =>
    join(directory, name),
  ) as [string, string, string, string]
  await using state = await openState(used)
  for (const [path, completeAt] of [
    [unused, 0],
    [recent, Date.now()],
  ] as const) {
    await using other = await openState(path)
    await other.write([], { completeAt })
  }
  await mkdir(download)
  for (const path of [used, unused, recent, download]) await age(path)
  const copies = await StateCleaner.open({ world: PROCESS, log }, directory)
  await copies.close()
  expect([used, unused, recent, download].map((path) => existsSync(path))).toEqual([true, false, true, false])
  await state.write([], { offsets: { prices: 1 } })
})

const ROW = { store: 'own', key: Buffer.from('key'), value: Buffer.from('value'), timestamp: 0 }

it('a purge leaves the open states of its own process locked against other processes', async () => {
  const directory = await stateFolder()
  await using state = await openState(join(directory, 'global@0'))
  const copies = await StateCleaner.open({ world: PROCESS, log }, directory)
  await copies.purge('first', () => false)
  await copies.close()
  const program = `new (require('classic-level').ClassicLevel)(process.argv[1]).open()
    .then(() => console.log('opened'), (error) => console.log(error.cause.code))`
  const other = await promisify(execFile)(process.execPath, ['-e', program, state.path], { cwd: import.meta.dirname })
  expect(other.stdout.trim()).toBe('LEVEL_LOCKED')
})

it.each(['checkpoint', 'purge'] as const)(
  "a state fails its %s if another worker's purge deletes it while it is closed",
  async (work) => {
    const directory = await stateFolder()
    const path = join(directory, 'orders-0')
    const other = await StateCleaner.open({ world: PROCESS, log }, directory)
    let isReopening = false
    const openDatabase: typeof PROCESS.disk.openDatabase = async (opened) => {
      if (isReopening && opened === path) await other.purge('second', () => false)
      return PROCESS.disk.openDatabase(opened)
    }
    await using state = await State.open({ world: { ...PROCESS, disk: { ...PROCESS.disk, openDatabase } }, log }, path)
    await state.write([ROW], {})
    isReopening = true
    const result = work === 'purge' ? state.purge('first') : state.checkpoint(`${path}@snapshot`)
    await expect(result).rejects.toMatchObject({ retriable: true })
    expect(state.isOpen).toBe(false)
    await other.close()
  },
)

it('a state that is already purged loses the copies that a crash has left beside it', async () => {
  await using state = await openState(join(await stateFolder(), 'orders-0'))
  await state.purge('first')
  const leftover = `${state.path}@deleted-1`
  await mkdir(leftover)
  await state.purge('first')
  expect(existsSync(leftover)).toBe(false)
})

it('a worker is not purged while a standby that has moved away still has its state open', async () => {
  const directory = await stateFolder()
  const copies = await StateCleaner.open({ world: PROCESS, log }, directory)
  const state = await openState(join(directory, 'orders-0'))
  const stopped = Promise.withResolvers<void>()
  const standby = { changes: 0, stop: () => stopped.promise.then(() => state.close()) } as Standby
  const standbys = new Standbys({ copies, create: () => standby })
  const globals = { purge: async () => true }
  const worker = { runners: new Map(), stopping: new Set(), standbys, globals, copies, members: { id: 'member' } }
  standbys.assign(new Set(['orders-0']))
  standbys.assign(new Set())
  expect(await purgeWorker(worker, 'first')).toBe(false)
  stopped.resolve()
  await standbys.close()
  expect([await purgeWorker(worker, 'first'), existsSync(state.path)]).toEqual([true, false])
  await copies.close()
})
