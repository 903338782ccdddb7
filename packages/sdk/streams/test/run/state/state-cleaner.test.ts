import { existsSync } from 'node:fs'
import { mkdir, utimes } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { PROCESS } from '../../../src/run/process-world.ts'
import { StateCleaner } from '../../../src/run/state/state-cleaner.ts'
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
