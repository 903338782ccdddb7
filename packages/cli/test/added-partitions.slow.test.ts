import { text } from '@millrace/client'
import { count, streams } from '@millrace/streams'
import { createTestCluster } from '@millrace/testing'
import { afterEach, expect, it, vi } from 'vitest'
import { temporaryFiles } from './apply/fixtures.ts'
import { propertiesFile, run } from './command.ts'

const { directory, write } = temporaryFiles()
afterEach(() => void vi.unstubAllEnvs())

function counter(name: string) {
  const app = streams(name)
  app.stream('positions', { key: text, value: text }).aggregate('totals', { n: count() })
  app.stream('notes', { key: text, value: text }).to('copies')
  return app
}

it('names the streams applications that added partitions affect, before it adds them', async () => {
  const topics = { positions: { partitions: 2 }, notes: { partitions: 2 }, copies: {}, 'old-topology': {} }
  await using cluster = await createTestCluster({ topics: { ...topics, 'network-topology': {} } })
  vi.stubEnv('MILLRACE_COMMAND_CONFIG', propertiesFile(cluster))
  await cluster.send('positions', [{ key: 'a', value: 'x' }])
  await cluster.send('network-topology', [{ value: 'not an application' }])
  // Earlier releases stored the description without the placement of keys.
  await cluster.send('old-topology', [{ key: 'topology', value: JSON.stringify(counter('old').describe('json')) }])
  const worker = await counter('mileage').run({ ...cluster.connection, stateDir: directory })
  await expect.poll(() => worker.store('totals').get('a'), { timeout: 60_000 }).toEqual({ n: 1 })
  await worker.close()
  const output = async (...args: string[]) => {
    const { stdout, stderr } = await run(args)
    return stdout + stderr
  }
  const both = /application mileage continues with its state[^]*application old will stop.*upgrade the library/
  const file = write('topics: { positions: { partitions: 4 } }')

  expect(await output('topic', 'alter', 'positions', '--partitions', '4', '--dry-run')).toMatch(both)
  expect(await output('plan', file)).toMatch(both)
  expect(await output('apply', file, '--yes')).toMatch(both)
  const stateless = await output('topic', 'alter', 'notes', '--partitions', '4', '--dry-run')
  expect(stateless).toMatch(/application mileage continues.*each of its tasks reads all partitions/)
  expect(stateless).not.toContain('application old')
  expect(await output('topic', 'alter', 'copies', '--partitions', '4', '--dry-run')).not.toContain('application')
  const changed = await output('topic', 'alter', 'positions', '--partitions', '4', '--yes')
  expect(changed).toMatch(/Warning: Topic positions: the streams application old will stop/)
  expect(changed).not.toMatch(/mileage|network/)
}, 120_000)
