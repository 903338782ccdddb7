// Runs the shop on a cluster: creates what the services need, supervises their processes, and judges the result.
import { randomBytes } from 'node:crypto'
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connectionOptions } from '@millrace/client'
import { applyCluster, loadClusterFile } from 'millrace'
import { APPLICATIONS, type Service, SERVICE_NAMES, SUPPORT } from './layout.ts'
import { clientProperties, withClient } from './run/access.ts'
import { createDatabase, dropDatabase } from './run/database.ts'
import { freePort } from './run/network.ts'
import { MILLRACE, Program } from './run/program.ts'
import { type Connector, ensureConnector, workerProperties } from './run/worker.ts'
import { customersConnector } from './services/customers.ts'
import { reportsConnector } from './services/reports.ts'
import { sendBack } from './services/support.ts'
import { gatherFacts } from './verdict/facts.ts'
import { type Facts, judge, type Verdict } from './verdict/judge.ts'
import { Ledger } from './verdict/ledger.ts'

export interface ShopOptions {
  /** The directory for the ledger, the streams state, and each service's properties and log files. */
  readonly directory: string
  /** The administrator's properties file, which is re-read on each use. The cluster must have tiered storage. */
  readonly adminConfig: string
  /** The schema registry URLs, separated by commas. */
  readonly registryUrl: string
  /** The URL of a PostgreSQL server. The shop creates a database on it, which `close` drops. */
  readonly databaseUrl: string
  readonly ordersPerSecond: number
  /**
   * The source directory with the services and the cluster file. Defaults to this file's directory. To deploy modified
   * services, pass an edited copy.
   */
  readonly sources?: string
}

export interface VerdictOptions {
  /** How long the services may take to finish their work. Default two minutes. */
  readonly timeoutMs?: number
  /** Adjusts the collected facts before they are judged, for example to ignore the expected losses of a failover. */
  readonly amend?: (facts: Facts) => Facts
  /** Called about once a second with the problems that remain. */
  readonly onWaiting?: (problems: readonly string[]) => void
}

export class Shop {
  readonly ledger: Ledger
  /** The URL of the shop's own database. */
  readonly databaseUrl: string
  readonly #options: ShopOptions
  readonly #connectors: ReadonlyMap<string, Connector>
  readonly #programs: Record<Service, Program>
  readonly #closing = new AbortController()

  private constructor(options: ShopOptions, databaseUrl: string, workerPort: number) {
    this.#options = options
    this.databaseUrl = databaseUrl
    this.ledger = new Ledger(options.directory)
    const connectors = [
      { name: 'customers', config: customersConnector(new URL(databaseUrl)), port: workerPort },
      { name: 'reports', config: reportsConnector(new URL(databaseUrl)), port: workerPort + 1 },
    ]
    this.#connectors = new Map(connectors.map((connector) => [connector.name, connector]))
    const programs = SERVICE_NAMES.map((service) => [service, this.#createProgram(service)])
    this.#programs = Object.fromEntries(programs) as Record<Service, Program>
  }

  /** Creates the database, the topics, and the users with their ACLs and properties files. Starts no service. */
  static async open(options: ShopOptions): Promise<Shop> {
    const directory = resolve(options.directory)
    mkdirSync(directory, { recursive: true })
    const workerPort = await freePort([0, 1])
    const shop = new Shop({ ...options, directory }, await createDatabase(options.databaseUrl), workerPort)
    try {
      await shop.#prepareCluster()
    } catch (error) {
      await shop.close()
      throw error
    }
    for (const connector of shop.#connectors.values())
      void ensureConnector(connector, shop.#closing.signal, (text) =>
        appendFileSync(shop.#file(connector.name, 'log'), text),
      )
    return shop
  }

  /**
   * Starts the given service, or all services. A service that exits is restarted, which reloads its source code and
   * properties file.
   */
  start(service?: Service): void {
    for (const program of this.#select(service)) program.start()
  }

  /** Stops one service, or all, until the next `start`. */
  async stop(service?: Service, signal?: NodeJS.Signals): Promise<void> {
    await Promise.all(this.#select(service).map((program) => program.stop(signal)))
  }

  program(service: Service): Program {
    return this.#programs[service]
  }

  isRunning(service: Service): boolean {
    return this.#programs[service].isRunning
  }

  /** What the service has printed, in all of its runs. */
  output(service: Service): string {
    return this.#programs[service].output
  }

  /** The number of orders that have been acknowledged so far. */
  placed(): number {
    return this.ledger.acknowledgements().length
  }

  /** Sends the waiting dead letters back to `emails`, and resolves with their number. */
  sendBack(): Promise<number> {
    return sendBack(this.#file(SUPPORT.user, 'properties'))
  }

  /** Pauses checkout, lets the other services finish their work, and compares the results with the ledger. */
  async verdict({ timeoutMs = 120_000, amend = (facts) => facts, onWaiting }: VerdictOptions = {}): Promise<Verdict> {
    const wasSelling = this.#programs.checkout.isStarted
    await this.stop('checkout')
    const deadline = Date.now() + timeoutMs
    try {
      for (;;) {
        let verdict = await this.#judge(amend)
        await sleep(1000)
        // Check twice before reporting success. A total that is still growing can match the expected value for a moment
        // and then exceed it.
        if (verdict.problems.length === 0) verdict = await this.#judge(amend)
        if (verdict.problems.length === 0 || Date.now() > deadline) return verdict
        onWaiting?.(verdict.problems)
      }
    } finally {
      if (wasSelling && !this.#closing.signal.aborted) this.start('checkout')
    }
  }

  /** Ends the services and drops the shop's database. */
  async close(): Promise<void> {
    if (this.#closing.signal.aborted) return
    this.#closing.abort()
    await this.stop(undefined, 'SIGKILL')
    await dropDatabase(this.#options.databaseUrl, this.databaseUrl)
  }

  async #judge(amend: (facts: Facts) => Facts): Promise<Verdict> {
    try {
      const facts = await withClient(this.#options.adminConfig, (client) =>
        gatherFacts(client, this.ledger, this.databaseUrl),
      )
      const sent = new Set(facts.emailsSent)
      if (facts.deadLetters.some((orderId) => !sent.has(orderId))) await this.sendBack()
      return judge(amend(facts))
    } catch (error) {
      return { orders: this.placed(), problems: [`the run cannot be judged: ${(error as Error).message}`] }
    }
  }

  async #prepareCluster(): Promise<void> {
    const { adminConfig, registryUrl, sources = import.meta.dirname } = this.#options
    const logins = APPLICATIONS.map((application) => ({ ...application, password: randomBytes(16).toString('hex') }))
    const env = Object.fromEntries(logins.map(({ user, password }) => [`${user.toUpperCase()}_PASSWORD`, password]))
    const connection = await connectionOptions(adminConfig)
    const file = await loadClusterFile(resolve(sources, 'cluster.yaml'), { env })
    await applyCluster(file, { connection, updateSecrets: true })
    for (const { user, password, group = '' } of logins) {
      const connector = this.#connectors.get(user)
      const worker = connector === undefined ? '' : workerProperties(group, connector.port)
      const properties = clientProperties(adminConfig, registryUrl, { user, password }) + worker
      writeFileSync(this.#file(user, 'properties'), properties, { mode: 0o600 })
    }
  }

  #createProgram(service: Service): Program {
    const { directory, ordersPerSecond, sources = import.meta.dirname } = this.#options
    const script = this.#connectors.has(service)
      ? [MILLRACE, 'connect', '--pretty', '--config']
      : [resolve(sources, 'services', `${service}.ts`)]
    return new Program({
      command: [process.execPath, ...script, this.#file(service, 'properties')],
      log: this.#file(service, 'log'),
      // A worker finds the connector packages in `node_modules` above its working directory.
      cwd: import.meta.dirname,
      env: {
        DATABASE_URL: this.databaseUrl,
        LEDGER_DIRECTORY: directory,
        STATE_DIRECTORY: join(directory, 'state'),
        ORDERS_PER_SECOND: String(ordersPerSecond),
      },
    })
  }

  #select(service: Service | undefined): Program[] {
    return service === undefined ? Object.values(this.#programs) : [this.#programs[service]]
  }

  #file(name: string, extension: 'properties' | 'log'): string {
    return join(this.#options.directory, `${name}.${extension}`)
  }
}
