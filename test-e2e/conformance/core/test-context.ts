import type { Cluster } from '@millrace/chaos'
import type { Adapter } from './adapter.ts'
import { eventually } from './checks.ts'
import type { ReferenceClient } from './reference-client.ts'
import type { Answer, Arguments, OperationName, PlainRecord } from './operations.ts'

/** Runs one of Kafka's command line tools. Rejects if it fails. */
export type ToolRunner = (name: string, args: readonly string[], input?: string) => Promise<string>

/** Limitations of a client that the tests must respect. */
export interface Limitations {
  /** The client always commits offsets automatically. */
  readonly alwaysCommits?: boolean
  /** The client cannot set timestamps. */
  readonly noTimestamps?: boolean
  /** The client cannot choose the partition, so topics must have only one. */
  readonly noPartitionChoice?: boolean
  /** The names of the sample records in `SHAPES` that the client cannot write unchanged. */
  readonly cannotWrite?: readonly string[]
}

/** The environment of a test: the client, and unique names for its topic and group. */
export class TestContext {
  readonly reference: ReferenceClient
  adapter: Adapter
  /**
   * A client with `group.protocol=consumer`. This is the client under test, unless it does not support that protocol.
   */
  readonly newProtocolClient: Adapter
  readonly limitations: Limitations
  readonly tool: ToolRunner | null
  /** The name of the topic, and the prefix for the group. */
  readonly name: string
  /** Starts another process of the client. */
  private readonly start: () => Adapter
  /** The cluster's processes, or null if the tests run against an external cluster. */
  private readonly processes: Cluster | null

  constructor(
    parts: Pick<TestContext, 'reference' | 'newProtocolClient' | 'limitations' | 'tool' | 'name'> & {
      readonly adapter: Adapter
      readonly start: () => Adapter
      readonly processes: Cluster | null
    },
  ) {
    this.start = parts.start
    this.processes = parts.processes
    this.reference = parts.reference
    this.adapter = parts.adapter
    this.newProtocolClient = parts.newProtocolClient
    this.limitations = parts.limitations
    this.tool = parts.tool
    this.name = parts.name
  }

  get group(): string {
    return `${this.name}-group`
  }

  ask<O extends OperationName>(operation: O, args: Arguments<O>): Promise<Answer<O>> {
    return this.adapter.ask(operation, args)
  }

  /** Kills the client in the middle of its work, and starts it again. */
  async crash(): Promise<void> {
    if (this.adapter.crash === undefined) throw new Error('this client cannot be killed during a test')
    await this.adapter.crash()
    this.adapter = this.start()
  }

  /**
   * Kills a broker, runs `work`, and starts the broker again. Returns when all replicas of the test's topic are in
   * sync.
   */
  async withoutBroker(id: number, work: () => Promise<void>): Promise<void> {
    if (this.processes === null) throw new Error('the brokers of this cluster cannot be killed')
    await this.processes.node(id).kill('SIGKILL')
    try {
      await work()
    } finally {
      await this.processes.startAll()
    }
    await eventually(`broker ${id} to be in sync`, async () => {
      const { partitions } = await this.reference.client.admin.describeTopic(this.name)
      return partitions.every(({ isr }) => isr.includes(id)) || 'it is not in every ISR'
    })
  }

  async topic(partitions = 1): Promise<string> {
    await this.reference.createTopic(this.name, partitions)
    return this.name
  }
}

/**
 * Creates `count` records per partition. Each key and value contains the record's partition and its index in that
 * partition.
 */
export function sampleRecords(partitions: number, count: number, label = 'r'): PlainRecord[] {
  return Array.from({ length: partitions * count }, (_, at) => {
    const partition = at % partitions
    const text = `${label}-${partition}-${Math.floor(at / partitions)}`
    return { partition, key: base64(`k-${text}`), value: base64(`${text}-${'x'.repeat(40)}`), headers: [] }
  })
}

export function base64(text: string): string {
  return Buffer.from(text).toString('base64')
}
