import { setTimeout as sleep } from 'node:timers/promises'
import { formatAddress } from '@millrace/base'
import { type Client, type ConfigEntry, type ConnectionOptions, createClient } from '@millrace/client'
import type { Settings, System } from '../types.ts'

/** A broker that does not respond for this long has an outage. */
const OUTAGE_MS = 5_000
const PATIENT = { timeoutMs: 30_000 }
/** How long a probe waits for a broker that is expected to be down. */
export const PROBE_MS = 500
/** The settings that decide whether records survive. They are reported even if they have their default values. */
const DURABILITY =
  /^(?:default\.replication\.factor|min\.insync\.replicas|unclean\.leader\.election\.enable|flush\.mode)$/

/** Observes the brokers as a client does, at their advertised addresses. */
export class Brokers implements AsyncDisposable {
  /** The brokers that responded when `discover` was called. Only their silence is evidence of a fault. */
  ids: readonly number[] = []
  private readonly client: Client

  constructor(bootstrap: readonly string[], connection: Partial<ConnectionOptions> = {}) {
    // Only calls with a timeout are retried.
    this.client = createClient({
      ...connection,
      bootstrap,
      clientId: 'chaos-observer',
      requestTimeoutMs: OUTAGE_MS,
      retryTimeoutMs: 0,
    })
  }

  async discover(): Promise<void> {
    const ids = (await this.client.admin.describeCluster(PATIENT)).brokers.map(({ id }) => id)
    const silences = await Promise.all(ids.map((id) => this.silence(id, PATIENT.timeoutMs)))
    this.ids = ids.filter((_, at) => silences[at] === null)
  }

  /** Sends a request to a broker. Resolves with null if it responds in time, and otherwise with what happened. */
  silence(id: number, timeoutMs: number): Promise<string | null> {
    const silent = `broker ${id} did not respond`
    const response = this.client.admin.features.apiVersions(id, { timeoutMs }).then(
      () => null,
      () => silent,
    )
    // A lookup of the brokers between two attempts can outlast the timeout.
    return Promise.race([response, sleep(timeoutMs, silent, { ref: false })])
  }

  /** Resolves with what the cluster reports about a broker whose disk does not keep up, or with null. */
  async symptom(id: number): Promise<string | null> {
    const health = await this.client.admin.health.describe({ timeoutMs: 1_000 }).catch(() => null)
    const broker = health?.brokers.find((candidate) => candidate.id === id)
    if (broker?.isRunning === false) return `the cluster fenced broker ${id}`
    return (broker?.cause ?? broker?.demotion?.cause) === 'disk'
      ? `the cluster found the disk of broker ${id} slow`
      : null
  }

  /** Reads what is being tested. Settings that cannot be read are null, and their error is passed to `onError`. */
  async describe(topicPrefix: string, onError: (error: Error) => void): Promise<System> {
    const { admin } = this.client
    const read = (type: 'broker' | 'topic', name: string): Promise<readonly ConfigEntry[] | null> =>
      admin.configs.describe([{ type, name }], { ...PATIENT, documentation: false }).then(
        ([entries = []]) => entries,
        (error: Error) => (onError(error), null),
      )
    const { clusterId, brokers } = await admin.describeCluster(PATIENT)
    const topics = (await admin.listTopics(PATIENT)).filter(({ name }) => name.startsWith(topicPrefix))
    const describeBroker = async (broker: (typeof brokers)[number]): Promise<System['brokers'][number]> => {
      const entries = await read('broker', String(broker.id))
      const version = entries?.find(({ name }) => name === 'millrace.version')?.value
      const product = entries === null ? null : version === undefined ? 'not Millrace' : `Millrace ${version}`
      return { id: broker.id, address: formatAddress(broker), product, settings: toSettings(entries) }
    }
    const describeTopic = async ({ name, partitions }: (typeof topics)[number]): Promise<System['topics'][number]> => ({
      name,
      partitions: partitions.length,
      replicas: partitions[0]?.replicas.length ?? 0,
      settings: toSettings(await read('topic', name)),
    })
    return {
      clusterId,
      brokers: await Promise.all(brokers.map(describeBroker)),
      topics: await Promise.all(topics.map(describeTopic)),
    }
  }

  /** Resolves with the evidence that a broker is down or cut off now, or with null. */
  async outage(id: number): Promise<string | null> {
    const { admin } = this.client
    try {
      await admin.features.apiVersions(id)
    } catch {
      // The connection was refused or closed, or the request timed out. A single failure may be the client's own.
      return this.silence(id, PROBE_MS)
    }
    const cluster = await admin.describeCluster().catch(() => null)
    return cluster?.brokers.every((broker) => broker.id !== id) === true ? `the cluster fenced broker ${id}` : null
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client.close({ timeoutMs: 0 })
  }
}

function toSettings(entries: readonly ConfigEntry[] | null): Settings | null {
  if (entries === null) return null
  const chosen = entries.filter(({ name, source }) => source !== 'default' || DURABILITY.test(name))
  return Object.fromEntries(chosen.flatMap(({ name, value }) => (value === null ? [] : [[name, value]])))
}
