import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { count, streams } from '@millrace/streams'
import { createTestCluster } from '@millrace/testing'
import { expect, it, onTestFinished } from 'vitest'
import { connectTo, type Ended, jsonLines, run } from '../command.ts'

const EXAMPLE = fileURLToPath(new URL('../../../sdk/streams/examples/revenue.ts', import.meta.url))

it('says whether a program can continue with the state of its application', async () => {
  await using cluster = await createTestCluster({ topics: { orders: {} } })
  const directory = await mkdtemp(join(tmpdir(), 'millrace-check-'))
  onTestFinished(() => rm(directory, { recursive: true, force: true }))
  const login = await cluster.addApplication({ kind: 'streams', name: 'revenue', topics: ['orders'] })
  const check = (...args: string[]): Promise<Ended> => run(['streams', 'check', ...args, ...connectTo(login)])
  expect(await check(EXAMPLE)).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('revenue can start.') as string,
  })

  const app = streams('revenue')
  app.stream('orders').aggregate('totals', { n: count() })
  await (await app.run({ ...login.connection, stateDir: directory })).close()
  const file = join(directory, 'app.json')
  await writeFile(file, JSON.stringify(app.describe('json')))
  expect(await check(file)).toMatchObject({ code: 0, stdout: 'revenue can resume with the state of version 1.\n' })
  const fromWindows = join(directory, 'WIDE.JSON')
  await writeFile(fromWindows, `\ufeff${JSON.stringify(app.describe('json'))}`, 'utf16le')
  expect(await check(fromWindows)).toMatchObject({ code: 0, stderr: '' })

  const refused = await check(EXAMPLE, '--json')
  expect(refused.code).toBe(1)
  expect(jsonLines(refused)).toMatchObject([{ outcome: 'refuse', refusals: [{ step: 'totals' }] }])
  expect((await check(EXAMPLE)).stdout).toContain('set dropState to ["totals"]')
  expect(await check(EXAMPLE, '--drop-state', 'totals')).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('- hourly is new and starts without state') as string,
  })

  await writeFile(file, '{}')
  expect(await check(file)).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('has no streams application') as string,
  })
  expect((await check(join(directory, 'missing.ts'))).code).toBe(2)
})
