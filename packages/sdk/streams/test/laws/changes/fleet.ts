// The workers of one application, and the results that they have written.
import type { Logger } from '@millrace/base'
import { json, text } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import type { App, RunOptions } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import type { MemoryDisk } from '../../run/memory-disk.ts'
import type { Lineage } from './lineage.ts'
import { appOf, type Codecs, GLOBAL, keyContent, type Result, type Step } from './steps.ts'
import { KEYS } from './traffic.ts'
import type { Data } from './languages.ts'
import { WorkerProcess } from './worker-process.ts'

export type SchemaName = keyof Codecs
/** A version of the application: the version that it has of each schema. */
export type Version = Readonly<Record<SchemaName, number>>

export interface FleetOptions {
  readonly name: string
  /** The prefix of the application's inputs. */
  readonly prefix: string
  readonly steps: readonly Step[]
  readonly lineages: Readonly<Record<SchemaName, Lineage>>
  readonly run: Partial<RunOptions>
  /** Receives what the workers log. */
  readonly trace: (line: string) => void
}

export class Fleet implements AsyncDisposable {
  readonly name: string
  /** All committed results, with the name of their step. */
  readonly results: (Result & { readonly step: string })[] = []
  private readonly cluster: TestCluster
  private readonly options: FleetOptions
  private readonly running = new Map<WorkerProcess, Codecs>()
  private readonly closing = new AbortController()
  private reading: Promise<void> = Promise.resolve()
  private started = 0

  private constructor(cluster: TestCluster, options: FleetOptions) {
    this.name = options.name
    this.cluster = cluster
    this.options = options
  }

  static async open(cluster: TestCluster, options: FleetOptions): Promise<Fleet> {
    const fleet = new Fleet(cluster, options)
    await cluster.client.admin.createTopic({ name: `${options.name}.out`, partitions: 1 })
    fleet.reading = fleet.read()
    return fleet
  }

  get processes(): WorkerProcess[] {
    return [...this.running.keys()]
  }

  /** The error of a worker that has stopped or has not started. */
  get error(): string | null {
    return this.processes.find(({ error }) => error !== null)?.error ?? null
  }

  /** Returns the reasons for which `streams check` refuses a version. */
  async refusals(version: Version): Promise<string[]> {
    const { refusals } = await this.build(version).app.check({ client: this.cluster.client })
    return refusals.map(({ why }) => why)
  }

  async start(version: Version, disk: MemoryDisk): Promise<WorkerProcess> {
    const clientId = `worker${++this.started}`
    const process = new WorkerProcess({ ...this.cluster.connection, clientId }, disk)
    const { app, codecs } = this.build(version)
    this.running.set(process, codecs)
    await process.start(app, { ...this.options.run, log: this.logOf(clientId) })
    return process
  }

  async stop(process: WorkerProcess): Promise<void> {
    await process.close()
    this.running.delete(process)
  }

  /** Kills a worker. Its session ends at once, so that the test need not wait for the timeout. */
  async kill(process: WorkerProcess): Promise<void> {
    const { groups } = this.cluster.client.admin
    process.kill()
    this.running.delete(process)
    const members = (await groups.describe([this.name])).flatMap((group) => group.members)
    const own = members.filter(({ clientId }) => clientId === process.clientId)
    if (own.length > 0) await groups.removeMembers(this.name, own)
  }

  async abortTransactions(): Promise<void> {
    const { transactions } = this.cluster.client.admin
    const open = (await transactions.list({ states: ['Ongoing'] })).map(({ transactionalId }) => transactionalId)
    const own = open.filter((id) => id.startsWith(`${this.name}-`))
    if (own.length > 0) await transactions.fenceProducers(own)
  }

  /** Returns the `seq` of each row in each worker's global table. */
  async globalRows(): Promise<string[]> {
    const rows: string[] = []
    for (const [{ worker }, { key, row }] of this.running)
      for (const id of KEYS) {
        const store = worker?.store<Data, Data>(`${this.options.prefix}.${GLOBAL}`)
        const found = await store
          ?.get(key.write(keyContent(id)))
          .then((data) => data && row.read(data)[0])
          .catch(String)
        if (found !== undefined && found !== null) rows.push(`${GLOBAL}: key ${id} has ${found}`)
      }
    return rows
  }

  /** Reads the results again, so that none is missing that has been committed. */
  async readToEnd(): Promise<void> {
    this.closing.abort()
    await this.reading
    const records = await this.cluster.records(`${this.name}.out`, { value: json<Result>() })
    this.results.length = 0
    for (const record of records) this.add(record)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const process of this.processes) process.kill()
    this.running.clear()
    this.closing.abort()
    await this.reading
  }

  /** Each process has its own registry client, which starts without cached schemas. */
  private build(version: Version): { app: App; codecs: Codecs } {
    const { name, prefix, steps, lineages } = this.options
    const registry = schemaRegistry({ url: this.cluster.registry })
    const codec = (schema: SchemaName) => lineages[schema].codec(registry, version[schema])
    const codecs = { key: codec('key'), event: codec('event'), row: codec('row'), state: codec('state') }
    return { app: appOf(name, prefix, steps, codecs), codecs }
  }

  private async read(): Promise<void> {
    const consumer = this.cluster.client.consumer({
      assign: [{ topic: `${this.name}.out` }],
      key: text,
      value: json<Result>(),
    })
    this.closing.signal.addEventListener('abort', () => consumer.close())
    for await (const record of consumer) this.add(record)
  }

  private add({ key, value }: { readonly key: unknown; readonly value: Result | null }): void {
    if (value !== null) this.results.push({ ...value, step: String(key) })
  }

  private logOf(worker: string): Logger {
    const write: Logger['info'] = ({ task, reason }, event) =>
      this.options.trace([worker, task, event, reason].filter((part) => typeof part === 'string').join(': '))
    const log: Logger = { debug: () => undefined, info: write, warn: write, error: write, child: () => log }
    return log
  }
}
