// Tests a worker that starts on the internal topics left by a Kafka Connect cluster.
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from '@millrace/testing'
import { expect, it } from 'vitest'
import { ask, startCluster, startTestWorker, statesOf } from './workers.ts'

interface Recorded {
  readonly topics: Readonly<Record<string, readonly { readonly key: string | null; readonly value: string | null }[]>>
}

it('continues the connectors of Kafka Connect from their offsets', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'connect-take-over-'))
  const recorded = readFileSync(new URL('golden/worker.json', import.meta.url), 'utf8').replaceAll('/folder', directory)
  const { topics } = JSON.parse(recorded) as Recorded
  const configs = { 'cleanup.policy': 'compact' }
  await using cluster = await startCluster({
    nodes: 1,
    topics: {
      lines: {},
      'connect-configs': { configs },
      'connect-offsets': { configs },
      'connect-status': { configs },
    },
  })
  const producer = cluster.client.producer()
  for (const topic of ['connect-configs', 'connect-offsets', 'connect-status'])
    await producer.sendAll((topics[topic] ?? []).map((record) => ({ topic, ...record })))

  // The old worker has already read these three lines.
  writeFileSync(join(directory, 'in.txt'), 'one\ntwo\nthree\n')
  await using worker = await startTestWorker(cluster)
  expect((await ask(worker, 'GET', '/connectors')).body).toEqual(['bad/name', 'sink', 'source'])
  await expect.poll(() => statesOf(worker, 'source')).toEqual(['STOPPED'])
  appendFileSync(join(directory, 'in.txt'), 'four\n')
  const records = await cluster.records('lines', { count: 1, value: text, timeoutMs: 60_000 })
  expect(records.map(({ value }) => value)).toEqual(['four'])
  rmSync(directory, { recursive: true })
})
