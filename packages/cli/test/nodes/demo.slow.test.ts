import { createTestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { runProcess } from '../cli-process.ts'
import { connectTo, run } from '../command.ts'

it('millrace demo runs on a given, secured cluster, and reports what was counted', async () => {
  await using cluster = await createTestCluster({ secured: true })
  const { code, stdout } = await runProcess(['demo', ...connectTo(cluster), '--drivers', '100', '--seconds', '1'])
  expect(stdout).toContain('A ride company with 100 drivers runs on Millrace.')
  expect(stdout).toMatch(/positions {2}[\d,]+ acknowledged\ndispatch {3}[\d,]+ read, none lost\n/)
  expect(stdout).toContain('Each group has read every position, and each request got exactly one response.')
  expect(code).toBe(0)
})

it.each([
  [['--drivers', '0'], '--drivers: 0 is not allowed.'],
  [['--port', '70000'], '--port: 70000 is not allowed.'],
  [['--break', '-b', '127.0.0.1:9'], '--break and --bootstrap cannot be combined'],
])('millrace demo %j is refused', async (args, message) => {
  expect(await run(['demo', ...args])).toMatchObject({ code: 2, stderr: expect.stringContaining(message) })
})
