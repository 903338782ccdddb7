// Adds the wallet to a deployment: the service with an outbox, the streams application that reads what it publishes,
// and a customer who keeps making deposits.
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { aclsFor, type Application, type Client, json, text } from '@millrace/client'
import { clientProperties } from '../../../../examples/shop/src/run/access.ts'
import { query } from '../../../../examples/shop/src/run/database.ts'
import { freePort } from '../../../../examples/shop/src/run/network.ts'
import { Program } from '../../../../examples/shop/src/run/program.ts'
import { type Balance, type Deposit, judgeWallet, type Statement } from './wallet-verdict.ts'

export const WALLET_SERVICES = ['wallet', 'statements'] as const
export type WalletService = (typeof WALLET_SERVICES)[number]

const APPLICATIONS: readonly Application[] = [
  { user: 'wallet', kind: 'outbox', name: 'wallet-outbox', topics: ['deposits'] },
  { user: 'wallet', kind: 'consumer', group: 'wallet', topics: ['deposits'] },
  { user: 'statements', kind: 'streams', name: 'statements', topics: ['deposits'], outputs: ['statements'] },
]
/** There are few accounts, so that each gets deposits before and after any change. */
const ACCOUNTS = 12
const DEPOSIT_INTERVAL_MS = 100

export interface WalletOptions {
  /** The directory of the deployment, with the sources and `admin.properties`. */
  readonly directory: string
  readonly client: Client
  readonly registryUrl: string
  readonly databaseUrl: string
}

export class Wallet {
  readonly programs: Readonly<Record<WalletService, Program>>
  /** The deposits that the wallet has acknowledged. */
  readonly deposits: Deposit[] = []
  readonly #options: WalletOptions
  readonly #port: number
  readonly #closing = new AbortController()
  readonly #depositing: Promise<void>
  #isOpenForDeposits = true

  private constructor(options: WalletOptions, port: number) {
    const { directory, databaseUrl } = options
    const env = {
      DATABASE_URL: databaseUrl,
      HOST: '127.0.0.1',
      PORT: `${port}`,
      STATE_DIRECTORY: join(directory, 'state'),
    }
    const program = (name: WalletService): Program =>
      new Program({
        command: [process.execPath, join(directory, 'src', `${name}.ts`), join(directory, `${name}.properties`)],
        log: join(directory, `${name}.log`),
        env,
      })
    this.#options = options
    this.#port = port
    this.programs = { wallet: program('wallet'), statements: program('statements') }
    for (const service of WALLET_SERVICES) this.programs[service].start()
    this.#depositing = this.#keepDepositing()
  }

  /** Creates the topics and the users, each with only the ACLs of its kind, and starts the services. */
  static async open(options: WalletOptions): Promise<Wallet> {
    const { directory, client, registryUrl } = options
    const { admin } = client
    await admin.createTopics([
      { name: 'deposits', partitions: 2 },
      { name: 'statements', partitions: 1 },
    ])
    await admin.acls.create(APPLICATIONS.flatMap((application) => aclsFor(application)))
    for (const user of WALLET_SERVICES) {
      const login = { user, password: randomBytes(16).toString('hex') }
      await admin.scram.set([{ ...login, mechanism: 'SCRAM-SHA-512' }])
      const properties = clientProperties(join(directory, 'admin.properties'), registryUrl, login)
      writeFileSync(join(directory, `${user}.properties`), properties, { mode: 0o600 })
    }
    return new Wallet(options, await freePort())
  }

  /** The number of deposits that the statements include. */
  async stated(): Promise<number> {
    return (await this.#statements()).reduce((all, { deposits }) => all + deposits, 0)
  }

  /** Ends the deposits, and returns the problems that remain when the services have had time to finish. */
  async verdict(timeoutMs: number): Promise<string[]> {
    const deadline = Date.now() + timeoutMs
    this.#isOpenForDeposits = false
    await Promise.race([this.#depositing, sleep(timeoutMs, null, { ref: false })])
    // A total that is still growing can be right for a moment, so two checks in a row must pass.
    for (let passed = 0; ; await sleep(1000)) {
      const problems = await this.#judge()
      passed = problems.length === 0 ? passed + 1 : 0
      if (passed === 2 || Date.now() > deadline) return problems
    }
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await Promise.all([this.#depositing, ...WALLET_SERVICES.map((name) => this.programs[name].stop('SIGKILL'))])
  }

  /** Repeats each deposit until it is acknowledged, so that none has an unknown outcome. */
  async #keepDepositing(): Promise<void> {
    const { signal } = this.#closing
    for (let isPending = false; !signal.aborted && (this.#isOpenForDeposits || isPending);) {
      const at = this.deposits.length
      const deposit = { id: `${at}`, account: `account-${at % ACCOUNTS}`, cents: 100 + at }
      const request = { method: 'POST', body: JSON.stringify(deposit), signal }
      const response = await fetch(`http://127.0.0.1:${this.#port}/deposits`, request).catch(() => null)
      isPending = response?.ok !== true
      if (!isPending) this.deposits.push(deposit)
      await sleep(DEPOSIT_INTERVAL_MS)
    }
  }

  async #judge(): Promise<string[]> {
    const { client, databaseUrl } = this.#options
    const { partitions } = await client.admin.groups.lag('wallet')
    return judgeWallet({
      accepted: this.deposits,
      unpublished: (await query(databaseUrl, 'SELECT FROM outbox')).length,
      unapplied: partitions.reduce((all, { lag }) => all + (lag ?? 0), 0),
      published: (await this.#read<Deposit>('deposits')).map(([, deposit]) => deposit),
      balances: await query<Balance>(databaseUrl, 'SELECT account, cents::float8 FROM balances'),
      statements: await this.#statements(),
    })
  }

  async #statements(): Promise<Statement[]> {
    const latest = new Map(await this.#read<Omit<Statement, 'account'>>('statements'))
    return Array.from(latest, ([account, totals]) => ({ account, ...totals }))
  }

  async #read<Value>(topic: string): Promise<[string, Value][]> {
    const consumer = this.#options.client.consumer({
      assign: [{ topic }],
      until: 'end',
      key: text,
      value: json<Value>(),
    })
    const records: [string, Value][] = []
    for await (const { key, value } of consumer) records.push([key as string, value as Value])
    return records
  }
}
