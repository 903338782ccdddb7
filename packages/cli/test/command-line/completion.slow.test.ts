import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, it, vi } from 'vitest'
import { MAIN, propertiesFile, run } from '../command.ts'

const cluster = await createTestCluster({ secured: true, topics: { orders: {}, invoices: {} } })
vi.stubEnv('MILLRACE_COMMAND_CONFIG', propertiesFile(cluster))
afterAll(() => {
  vi.unstubAllEnvs()
  return cluster.close()
})
for (const group of ['billing', 'b$(true)'])
  await run(['group', 'reset-offsets', group, '--topic', 'orders', '--to-latest'])

it.each([
  ['to', 'topic'],
  ['topic del', 'delete delete-records'],
  ['topic list --boot', '--bootstrap'],
  ['log level d', 'debug default'],
  ['log level --logger r', 'requests root'],
  ['consume --from latest o', 'orders'],
  ['consume orders o', ''],
  ['topic describe i', 'invoices'],
  ['topic create o', ''],
  ['acl add --topic=o', '--topic=orders'],
  ['group describe one b', 'billing'],
  ['consume --command-config /nowhere o', ''],
  ['apply ', ''],
  ['nonsense ', ''],
])('"%s" is completed with "%s"', async (line, expected) => {
  const { code, stdout, stderr } = await run(['completion', 'bash', '--complete', '--', ...line.split(' ')])
  expect([code, stdout.trim().replaceAll('\n', ' '), stderr]).toEqual([0, expected, ''])
})

it('the script for bash handles colons and equal signs', { timeout: 120_000 }, async () => {
  const script = `millrace() { "${process.execPath}" "${MAIN}" "$@"; }
${(await run(['completion', 'bash'])).stdout}
COMP_LINE='millrace log level -b ${cluster.bootstrap.join()} --logger=c'
COMP_POINT=\${#COMP_LINE}
_millrace
echo "\${COMPREPLY[@]}"`
  expect((await promisify(execFile)('bash', ['-c', script])).stdout).toBe('controller\n')
})
