import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import {
  checkService,
  formatServiceReport,
  freePorts,
  type ServiceCheckOptions,
  type ServiceReport,
} from '../../src/index.ts'

const SERVICE = join(import.meta.dirname, '../programs/copy-service.cjs')
const orders = Array.from({ length: 12 }, (_, id) => ({ key: `customer-${id % 4}`, value: { id } }))
const directory = mkdtempSync(join(tmpdir(), 'millrace-check-'))
afterAll(() => rmSync(directory, { recursive: true }))

function check(bug: string, options: Partial<ServiceCheckOptions> = {}): Promise<ServiceReport> {
  return checkService({
    command: [process.execPath, SERVICE, bug],
    inputs: { orders },
    outputs: ['invoices'],
    ...options,
  })
}

function outcomes({ runs }: ServiceReport): readonly string[] {
  return runs.slice(2).map(({ name, outcome }) => `${name} ${outcome}`)
}

it(
  'passes a correct service behind npm start, with a fixed port, two inputs and no signal handler',
  { timeout: 600_000 },
  async () => {
    const [port = 0] = await freePorts(1)
    writeFileSync(
      join(directory, 'package.json'),
      JSON.stringify({ scripts: { start: `KAFKA_BROKERS=127.0.0.1:${port} node "${SERVICE}"` } }),
    )
    const refunds = [1, 1, 1, null].map((value) => ({ value, headers: { reason: 'broken' } }))
    const scenarios = ['kill-before-commit', 'move-partition', 'pause-until-replaced', 'sigterm', 'reject-output']
    const env = { npm_config_update_notifier: 'false' }
    const report = await check('', {
      command: 'npm start',
      cwd: directory,
      env,
      port,
      inputs: { orders, refunds },
      scenarios,
    })
    expect(formatServiceReport(report)).toContain('The service passed 5 scenarios.')
    expect(report.notes.join()).toContain('also writes to audit')
  },
)

it('finds the one output that is not awaited, and shows records by their schema', async () => {
  const apply = join(directory, 'cluster.yaml')
  writeFileSync(apply, 'topics:\n  orders: { partitions: 1 }\nschemas:\n  orders-value: { file: order.avsc }\n')
  writeFileSync(
    join(directory, 'order.avsc'),
    JSON.stringify({
      type: 'record',
      name: 'Order',
      fields: [
        { name: 'id', type: 'int' },
        { name: 'total', type: 'int', default: 5 },
      ],
    }),
  )
  const report = await check('unawaited', { apply, outputs: ['invoices', 'audit'], scenarios: ['kill-before-output'] })
  expect(outcomes(report)).toEqual(['kill-before-output:invoices passed', 'kill-before-output:audit failed'])
  expect(formatServiceReport(report)).toMatch(
    /lost +audit: key "customer-\d" {"id":\d,"total":5}[^]*held before the broker[^]*SIGKILL[^]*not awaited/,
  )
})

it.each([
  ['latest', /lost record[^]*Fetch returns[^]*SIGKILL[^]*auto.offset.reset=earliest/],
  ['', /The service passed 1 scenario/],
])('kills the service "%s" before its first commit', async (bug, expected) => {
  expect(formatServiceReport(await check(bug, { scenarios: ['kill-on-first-input'] }))).toMatch(expected)
})

it('finds a swallowed error', async () => {
  expect(outcomes(await check('swallowed', { scenarios: ['reject-output'] }))).toEqual(['reject-output failed'])
})

it.each<[string, string, RegExp, Partial<ServiceCheckOptions>?]>([
  ['gives-up', 'reject-output-repeatedly', /lost record/],
  ['dead-letters', 'reject-output', /passed: The service wrote 1 dead letter/, { topics: { 'failed-orders': {} } }],
  ['drops-dead-letters', 'reject-output-repeatedly', /lost record/, { topics: { 'failed-orders': {} } }],
  ['acks-0', 'fail-over', /lost record[^]*Set acks=all/],
  ['acks-1', 'fail-over', /lost record[^]*Set acks=all/],
  ['', 'fail-over', /fail-over +passed\n/],
  ['remembers', 'retry-output-repeatedly', /lost record/],
  ['backwards', 'sigterm', /reordered records?, even without faults/],
  ['in-background', 'retry-output', /reordered record/],
  ['concurrent', 'retry-output-in-burst', /reordered record/],
  ['commits-highest', 'kill-during-retry', /lost record/],
  ['uncommitted', 'abort-input', /doubled record[^]*read_committed/, { guarantee: 'exactly-once' }],
  ['', 'abort-input', /abort-input +passed\n/, { guarantee: 'exactly-once' }],
  ['two-writes', 'kill-during-work', /lost effect/, { effects: 'ls "$MILLRACE_RUN_DIR"' }],
])('judges the batch service "%s" in %s', async (bug, scenario, expected, options) => {
  const command = [process.execPath, join(SERVICE, '../batch-service.cjs'), bug]
  expect(formatServiceReport(await check(bug, { command, scenarios: [scenario], ...options }))).toMatch(expected)
})

it.each([
  ['remembers', 'failed', ['reject-commit', 'expire-session']],
  ['', 'passed', ['reject-commit', 'expire-session', 'abort-transaction', 'rebalance-during-work']],
])('gives the transactional service "%s" its records again', { timeout: 600_000 }, async (bug, outcome, scenarios) => {
  const command = [process.execPath, join(SERVICE, '../transaction-service.cjs'), bug]
  const report = await check(bug, { command, scenarios, guarantee: 'exactly-once' })
  expect(outcomes(report)).toEqual(scenarios.map((name) => `${name} ${outcome}`))
})

it('finds a service that cannot start after a crash, and reports no record as lost', async () => {
  const { finding } = (await check('lock', { scenarios: ['kill-before-commit'] })).runs.at(-1) ?? {}
  expect(finding?.summary).toMatch(/exited with code 1, also after 5 restarts[^]*locked/)
  expect(finding?.differences).toEqual([])
})

it('says what to ignore if the output differs without faults', async () => {
  expect(await check('time')).toMatchObject({ verdict: 'unstable', suggestedIgnore: ['headers.at'] })
})

it('does not pass a scenario that it could not exercise', async () => {
  const report = await check('single', { scenarios: ['kill-before-transaction-end', 'move-partition'] })
  expect(outcomes(report)).toEqual(['kill-before-transaction-end not exercised', 'move-partition not exercised'])
  expect(report.verdict).toBe('inconclusive')
})

it('does not pass a service that stalls before a default scenario', { timeout: 600_000 }, async () => {
  const report = await check('single')
  expect(report.summary).toBe('The check is inconclusive: 17 scenarios passed; 3 were not exercised.')
  expect(outcomes(report)).toEqual(expect.arrayContaining(['reject-output passed', 'kill-after-output:audit passed']))
})

it.each<[Partial<ServiceCheckOptions>, RegExp]>([
  [{ command: ['no-such-program'] }, /could not be started .*ENOENT/],
  [{ command: 'echo no database; exit 3' }, /exited with code 3[^]*no database/],
  [{ command: 'sleep 600 & exit 3' }, /exited with code 3/],
  [{ command: 'sleep 600', timeoutMs: 100 }, /did not connect to 127/],
  [{ reset: 'echo denied >&2; false' }, /--reset exited with code 1[^]*denied/],
  [{ outputs: ['invoice'] }, /invoice got no committed record. It wrote to invoices/],
  [{ outputs: ['invoices', 'mails'], effects: 'date +%N' }, /but mails got no committed record/],
  [{ inputs: {} }, /gets no input/],
  [{ inputs: {}, drive: 'echo refused >&2; false', timeoutMs: 2_000 }, /did not accept step 1 of --drive/],
  [{ effects: 'echo old' }, /effects are the same/],
  [{ outputs: [] }, /nothing to compare/],
  [{ inputs: { orders: orders.slice(0, 2) } }, /The input has 2 records/],
  [{ scenarios: ['kill'] }, /no scenario "kill"/],
  [{ ignore: ['/(/'] }, /Invalid regular expression/],
])('rejects %j', async (options, message) => {
  await expect(check('', options)).rejects.toThrow(message)
})
