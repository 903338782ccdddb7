// The load under which the procedures of the manual are tested: one writer and one reader.
import { setTimeout as sleep } from 'node:timers/promises'
import { readBack } from '../../harness/cluster/clients/read-back.ts'
import { compare, KafkaJsWriter, progress } from '../../harness/cluster/clients/writers.ts'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { type Load, type Site, TOPIC } from './site.ts'

/** The topic's partition count. Only the first partition is written to. */
export const PARTITIONS = 6

export class RecordLoad implements Load {
  private readonly site: Site
  private readonly writer: KafkaJsWriter
  private readonly seen = new Set<string>()

  constructor(site: Site) {
    this.site = site
    this.writer = new KafkaJsWriter(site.cluster.bootstrap, TOPIC).leisurely()
  }

  /** Creates the topic, with replicas on all running nodes, and begins to write and read. */
  async start(): Promise<void> {
    const { view } = this.site
    const ids = this.site.running().map(({ id }) => id)
    const replicas = (at: number): number[] => [0, 1, 2].map((next) => ids[(at + next) % ids.length] as number)
    const assignments = Array.from({ length: PARTITIONS }, (_, at) => replicas(at))
    await view.createTopic(TOPIC, assignments, { 'min.insync.replicas': '2' })
    await view.inSync(TOPIC, 3)
    await this.writer.start()
    void this.read()
    await this.more()
  }

  private async read(): Promise<void> {
    for await (const { value } of this.site.client.consumer({ group: 'billing', topics: [TOPIC], from: 'earliest' }))
      this.seen.add(Buffer.from(value ?? []).toString())
  }

  topics(): Promise<readonly string[]> {
    return Promise.resolve([TOPIC])
  }

  /** Waits until more records are acknowledged. The timeout is generous enough for a busy machine. */
  async more(): Promise<void> {
    await progress(this.writer, 50, 120_000)
  }

  /** Returns the acknowledged records that are missing from the topic. Rejects if the running reader missed any. */
  async lost(): Promise<readonly string[]> {
    await this.more()
    const acknowledged = [...this.writer.acknowledged]
    const bootstrap = this.site.running().map(({ port }) => `127.0.0.1:${port}`)
    const { values } = await readBack(bootstrap, TOPIC, 0)
    const { lost } = compare(acknowledged, values, this.writer.prefix)
    await waitFor('the reader', 60_000, () => (acknowledged.every((value) => this.seen.has(value)) ? true : null))
    return lost
  }

  async close(): Promise<void> {
    // Limit the wait, because after a failure the writer may have no cluster to flush to.
    await Promise.race([this.writer.stop(), sleep(5_000)])
  }
}
