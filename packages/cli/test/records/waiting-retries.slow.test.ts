import { retryTopic } from '@millrace/client'
import type { CheckResult } from '@millrace/diagnostics'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { checkRetries } from '../../src/waiting-retries.ts'
import { connectTo, jsonLines, run } from '../command.ts'

const GROUP = 'card payments'
const WAIT = { interval: 500, timeout: 60_000 }
const OUTAGE = /Group card payments has 72 records waiting for a retry, .* ago: RangeError: the bank is down\./

/** Starts a worker whose handler fails for the value `bad` until the simulated bank is back up. */
function startWorker(cluster: TestCluster, kind: 'consumer' | 'queue') {
  const options = { group: GROUP, topics: ['jobs'] }
  const worker = kind === 'queue' ? cluster.client.queue(options) : cluster.client.consumer(options)
  const bank = { isUp: false, retried: 0 }
  void worker.run({ retry: { delays: ['1h'] } }, ({ value }, { attempt }) => {
    if (!bank.isUp && Buffer.from(value ?? []).toString() === 'bad') throw new RangeError('the bank\nis down')
    if (attempt > 1) bank.retried++
  })
  /** Sends `length` records. Every `nth` record makes the handler fail. */
  const handle = async (length: number, nth: number): Promise<void> => {
    await cluster.send(
      'jobs',
      Array.from({ length }, (_, at) => ({ value: at % nth === 0 ? 'bad' : 'good' })),
    )
    await cluster.caughtUp(GROUP)
  }
  return { bank, handle, [Symbol.asyncDispose]: () => worker.close() }
}

async function doctor(cluster: TestCluster): Promise<CheckResult | undefined> {
  const results = jsonLines<CheckResult>(await run(['doctor', '--json', ...connectTo(cluster)]))
  return results.find(({ check }) => check === 'retries')
}

test.each(['consumer', 'queue'] as const)('the tools show and release the retries of a %s', async (kind) => {
  await using cluster = await createTestCluster({ http: true, topics: { jobs: {} }, timeoutMs: 60_000 })
  const millrace = (...args: string[]) => run([...args, ...connectTo(cluster)])
  await using worker = startWorker(cluster, kind)
  await worker.handle(240, 20)
  await expect
    .poll(() => doctor(cluster), WAIT)
    .toMatchObject({ severity: 'ok', message: expect.stringMatching(/^12 /) })
  await worker.handle(60, 1)
  await expect.poll(async () => (await doctor(cluster))?.message, WAIT).toMatch(OUTAGE)

  for (const names of [[], [GROUP]]) {
    expect((await millrace('group', 'lag', ...names)).stdout).toMatch(
      /72 records waiting for a retry.*\n.*bank is down/,
    )
    expect(jsonLines(await millrace('group', 'lag', '--json', ...names))).toMatchObject([{ retries: { waiting: 72 } }])
  }
  const get = async (path: string): Promise<string> => (await fetch(`${cluster.http[0]}${path}`)).text()
  const metrics = await get('/metrics')
  expect(metrics).toContain('millrace_retries_waiting_records{group="card payments"} 72')
  expect(metrics).toContain('millrace_retries_outage{group="card payments"} 1')
  expect(metrics).toContain('{group="card payments",error="RangeError"}')
  expect(metrics + (await get('/retries'))).not.toContain('bank')

  worker.bank.isUp = true
  const release = ['scheduled', 'release', '--yes', retryTopic(GROUP), '--all']
  expect((await millrace(...release, '--dry-run')).stdout).toMatch(/^72 records will be delivered/)
  expect(await millrace(...release)).toMatchObject({ code: 0, stdout: 'Released 72 records.\n' })
  await expect.poll(() => worker.bank.retried).toBe(72)
  await expect.poll(() => doctor(cluster), WAIT).toMatchObject({ severity: 'ok' })
})

test('without HTTP endpoints, doctor and the console find an outage, and the console releases it', async () => {
  await using cluster = await createTestCluster({ console: true, topics: { jobs: {} }, timeoutMs: 60_000 })
  const page = async (path: string, method = 'GET'): Promise<string> => {
    const markup = await (await fetch(`${cluster.console}${path}`, { method })).text()
    return markup.replaceAll(/(?:<[^>]*>|\s)+/g, ' ')
  }
  await using worker = startWorker(cluster, 'queue')
  await worker.handle(1, 1)
  const first = await page(`/groups/${GROUP}`)
  expect(first).toContain('waiting for a retry')
  expect(first).not.toContain('finished all records')
  await worker.handle(71, 1)
  expect((await doctor(cluster))?.message).toMatch(OUTAGE)
  expect(await checkRetries(cluster.client, [], {})).toMatchObject([
    { message: expect.stringMatching(/: RangeError\.$/) },
  ])
  await expect.poll(() => page('/'), WAIT).toMatch(new RegExp(OUTAGE, 'i'))
  worker.bank.isUp = true
  expect(await page(`/groups/${GROUP}/retry`, 'POST')).toContain('72 records were released.')
  await expect.poll(() => worker.bank.retried).toBe(72)
})
