// Starts a secured cluster, PostgreSQL and the shop. Prints a verdict at the end, and exits with 0 only if no problems
// were found.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { connectionOptions, type PasswordOptions } from '@millrace/client'
import { SERVICE_NAMES } from './layout.ts'
import { type Cluster, startCluster } from './run/cluster.ts'
import { startDatabase } from './run/database.ts'
import { Shop } from './shop.ts'
import type { Verdict } from './verdict/judge.ts'

const USAGE = `Runs the shop on a secured three-node cluster until Ctrl-C, and then prints its verdict.

  --seconds N      end N seconds after the first order
  --rate N         at most N orders per second (default: 10)
  --database URL   use this PostgreSQL server instead of starting one; it needs wal_level=logical
  --json           print JSON, one object per line

Exits with 0 if the verdict is clean, 1 if it is not or the shop cannot start, and 2 for invalid options.`
const PROGRESS_INTERVAL_MS = 5_000

const options = readOptions()
const stopping = new AbortController()
/** The running components, in the order in which they must be closed. */
const started: { close(): Promise<void> }[] = []

function readOptions() {
  const text = { type: 'string' } as const
  const flag = { type: 'boolean' } as const
  const positive = (name: string, value: string): number => {
    if (Number(value) > 0) return Number(value)
    throw new Error(`--${name} must be a positive number, but is "${value}".`)
  }
  try {
    const { values } = parseArgs({ options: { seconds: text, rate: text, database: text, json: flag, help: flag } })
    if (values.help) {
      console.log(USAGE)
      process.exit(0)
    }
    if (values.database !== undefined && !/^postgres(ql)?:\/\/./.test(values.database))
      throw new Error('--database must be a URL such as postgres://USER:PASSWORD@HOST/postgres.')
    const { seconds = 'Infinity', rate = '10' } = values
    return { ...values, seconds: positive('seconds', seconds), rate: positive('rate', rate) }
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${USAGE}`)
    return process.exit(2)
  }
}

function print(event: string, text: string, fields: object = {}): void {
  console.log(options.json ? JSON.stringify({ event, ...fields }) : text)
}

async function start<Part extends { close(): Promise<void> }>(name: string, open: () => Promise<Part>): Promise<Part> {
  stopping.signal.throwIfAborted()
  print('starting', `Starting ${name}…`, { name })
  const part = await open()
  started.unshift(part)
  return part
}

async function printAddresses({ consoleUrl, adminConfig }: Cluster, shop: Shop, directory: string): Promise<void> {
  const { username, password } = (await connectionOptions(adminConfig)).sasl as PasswordOptions & { password: string }
  const text = `
Console     ${consoleUrl}/pipeline (its certificate is from the cluster's own CA, so the browser warns)
Login       ${username} / ${password}
Commands    export MILLRACE_COMMAND_CONFIG=${adminConfig}
PostgreSQL  ${options.database === undefined ? shop.databaseUrl : new URL(shop.databaseUrl).pathname.slice(1)}
Logs        ${join(directory, 'SERVICE.log')}

Press Ctrl-C for the verdict.`
  print('ready', text, { consoleUrl, username, password, adminConfig, directory })
}

/** Shows progress until the run's time is up or the user presses Ctrl-C. */
async function showProgress(shop: Shop): Promise<void> {
  let end = Infinity
  let nextReport = Date.now() + PROGRESS_INTERVAL_MS
  while (!stopping.signal.aborted && Date.now() < end) {
    await sleep(250)
    if (end === Infinity && shop.placed() > 0) end = Date.now() + 1000 * options.seconds
    if (Date.now() < nextReport) continue
    nextReport = Date.now() + PROGRESS_INTERVAL_MS
    const progress = { orders: shop.placed(), emails: shop.ledger.emails().length }
    const down = SERVICE_NAMES.filter((service) => !shop.isRunning(service))
    const notes = down.map((service) => `; ${service} has exited, see ${service}.log`).join('')
    print('progress', `${progress.orders} orders, ${progress.emails} e-mails sent${notes}`, { ...progress, down })
  }
}

function printVerdict({ orders, problems }: Verdict): void {
  const clean = `Verdict: clean. Each of ${orders} orders has one invoice and an e-mail, revenue adds up, unpaid orders got one payment reminder, and no dead letter was sent back twice.`
  const failed = [`Verdict: failed, after ${orders} orders.`, ...problems].join('\n  - ')
  print('verdict', problems.length === 0 ? clean : failed, { orders, problems })
}

async function run(directory: string): Promise<boolean> {
  const databaseUrl = options.database ?? (await start('PostgreSQL', startDatabase)).url
  const cluster = await start('three nodes with TLS, SCRAM and ACLs', () => startCluster(join(directory, 'cluster')))
  const { adminConfig, registryUrl } = cluster
  const shop = await start('the services', () =>
    Shop.open({ directory, adminConfig, registryUrl, databaseUrl, ordersPerSecond: options.rate }),
  )
  shop.start()
  await printAddresses(cluster, shop, directory)
  await showProgress(shop)
  print('draining', 'Closing checkout, sending dead letters back, and waiting for the services to finish…')
  await shop.stop('checkout')
  let reportedAt = Date.now()
  const onWaiting = (problems: readonly string[]): void => {
    if (Date.now() < reportedAt + PROGRESS_INTERVAL_MS) return
    reportedAt = Date.now()
    print('waiting', `Not finished yet: ${problems[0]}`, { problems })
  }
  const verdict = await shop.verdict(shop.placed() === 0 ? { timeoutMs: 0 } : { onWaiting })
  printVerdict(verdict)
  return verdict.problems.length === 0
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
  process.on(signal, () => stopping.abort(new Error('The start was interrupted.')))

const directory = mkdtempSync(join(tmpdir(), 'millrace-shop-'))
const fail = (error: unknown): false => {
  const { message } = error as Error
  if (options.json) print('error', message, { message })
  else console.error(message)
  return false
}
const isClean = await run(directory).catch(fail)
for (const part of started) await part.close().catch(fail)
if (isClean || started.length === 0) rmSync(directory, { recursive: true, force: true })
else print('kept', `The logs and the data remain in ${directory}.`, { directory })
process.exitCode = isClean ? 0 : 1
