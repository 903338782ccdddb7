import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, type ConnectionOptions, createClient, json, type PartitionMetadata } from '@millrace/client'
import { pickConnection } from '@millrace/client/internal'
import { arrival } from './arrival.ts'
import { City, type CityOptions, describeRoute } from './city.ts'
import { dispatch } from './dispatch.ts'
import { drivers } from './drivers.ts'
import { createTopics, deleteTopics } from './resources.ts'
import { type Price, surge } from './surge.ts'
import { Deliveries, Tally } from './tally.ts'
import { POSITIONS, type ServiceOptions, SURGE } from './topics.ts'

/** The groups that read the positions, each with its own offsets. */
export const READERS = ['dispatch', 'arrival', 'surge'] as const
export type Reader = (typeof READERS)[number]

export interface CompanyOptions extends CityOptions, ConnectionOptions {
  /** The state directory of the stream. */
  readonly stateDir: string
}

/** The current status of the ride company. */
export interface Summary {
  readonly positions: {
    readonly acknowledged: number
    /** The rate of acknowledged positions since the last summary. */
    readonly perSecond: number
    /** The maximum acknowledgement latency of a position since the last summary, in milliseconds. */
    readonly slowestMs: number
  }
  readonly rides: {
    readonly asked: number
    /** Riders whose driver has not come yet. */
    readonly waiting: number
    readonly driving: number
    readonly done: number
    /** The median time that recent riders waited for their driver, or null before the first pickup. */
    readonly waitSeconds: number | null
    /** The route of the last rider who was assigned a driver; null before the first one. */
    readonly latest: string | null
  }
  /** The price factors of the districts. */
  readonly surge: Readonly<Record<string, number>>
  /** Each group's consumer lag on the positions topic, in records, or null if it is unavailable. */
  readonly lag: Readonly<Record<Reader, number | null>>
}

/** The totals of the whole run. */
export interface Totals {
  readonly positions: { readonly acknowledged: number; readonly failed: number }
  readonly read: Readonly<Record<Reader, { readonly read: number; readonly repeated: number; readonly lost: number }>>
  readonly rides: {
    readonly asked: number
    readonly done: number
    readonly unanswered: number
    readonly repeatedAnswers: number
  }
  /** Whether each group has read all positions, and each rider has received one response. */
  readonly isComplete: boolean
}

interface Running {
  readonly ending: AbortController
  readonly ended: Promise<void>
}

const CLIENT_ID = 'millrace-demo'
/** The timeout of the request for a group's consumer lag. */
const LAG_TIMEOUT_MS = 900
/** How long the groups may take to read the remaining positions at shutdown. */
const READING_MS = 20_000
const POLL_INTERVAL_MS = 20
/** How long `startOthers` waits for the first ride before it starts the remaining services anyway. */
const MAX_DELAY_MS = 10_000

/** Runs the services of a ride company, and compares what they have read with what was sent. */
export class RideCompany {
  /** Rejects when a service has failed. */
  readonly failed: Promise<never>
  private readonly options: CompanyOptions
  private readonly client: Client
  private readonly city: City
  private readonly programs = new Map<string, Running>()
  readonly deliveries = new Deliveries()
  readonly tallies = { dispatch: new Tally(), arrival: new Tally(), surge: new Tally() }
  private readonly prices = new Map<string, Price>()
  private isClosing = false
  /** When the last summary was made, and how many positions had been acknowledged by then. */
  private last = { at: performance.now(), acknowledged: 0 }
  private fail: (error: unknown) => void = () => undefined

  /** Creates the topics and starts the services. Rejects if the cluster has such topics already. */
  static async start(options: CompanyOptions): Promise<RideCompany> {
    const { drivers: _drivers, seed: _seed, stateDir: _stateDir, ...connection } = options
    const client = createClient({ ...connection, clientId: CLIENT_ID })
    try {
      await createTopics(client.admin)
    } catch (error) {
      await client.close()
      throw error
    }
    return new RideCompany(options, client)
  }

  private constructor(options: CompanyOptions, client: Client) {
    this.options = options
    this.client = client
    this.city = new City(options)
    this.failed = new Promise((_, reject) => (this.fail = reject))
    // Prevent an unhandled rejection. Callers that await `failed` still get the error.
    this.failed.catch(() => undefined)
    const { city, deliveries } = this
    this.startReader('dispatch')
    this.run('drivers', (program) => drivers({ ...program, city, onDelivery: deliveries.add }))
    this.run('prices', ({ signal }) => this.followPrices(signal))
    void this.startOthers()
  }

  /** Restarts a stopped service. It resumes where it stopped. */
  startReader(reader: Reader): void {
    const { stateDir } = this.options
    const onRead = this.tallies[reader].add
    this.run(reader, (program) => {
      if (reader === 'surge') return surge({ ...program, onRead, stateDir })
      return { dispatch, arrival }[reader]({ ...program, onRead })
    })
  }

  /** Stops a service, as for an upgrade. The others continue. */
  async stopReader(reader: Reader): Promise<void> {
    await this.end(reader)
    this.programs.delete(reader)
  }

  async summary(): Promise<Summary> {
    const { city, deliveries, prices } = this
    const { acknowledged } = deliveries
    const now = performance.now()
    const perSecond = Math.round((1_000 * (acknowledged - this.last.acknowledged)) / (now - this.last.at))
    this.last = { at: now, acknowledged }
    const { waiting, driving } = city.present
    const waits = city.waits.toSorted((a, b) => a - b)
    const waitSeconds = waits[waits.length >> 1] ?? null
    const latest = city.latest === null ? null : describeRoute(city.latest)
    const lag = await Promise.all(READERS.map(async (reader) => [reader, await this.fetchLag(reader)] as const))
    return {
      positions: { acknowledged, perSecond, slowestMs: deliveries.slowestMs.summary.take() },
      rides: { asked: city.asked, waiting, driving, done: city.done, waitSeconds, latest },
      surge: Object.fromEntries(Array.from(prices.values(), ({ district, factor }) => [district, factor])),
      lag: Object.fromEntries(lag) as Summary['lag'],
    }
  }

  /**
   * Returns a group's consumer lag on the positions topic, in records. Returns null if the lag is unavailable or the
   * group does not exist yet.
   */
  async fetchLag(reader: Reader): Promise<number | null> {
    const found = await this.client.admin.groups.lag(reader, { timeoutMs: LAG_TIMEOUT_MS }).catch(() => null)
    const partitions = found?.partitions.filter(({ topic }) => topic === POSITIONS)
    if (partitions === undefined || partitions.length === 0) return null
    return partitions.reduce((total, { lag }) => total + (lag ?? 0), 0)
  }

  /** Returns the partitions of the positions topic, with their leaders and in-sync replicas. */
  async partitions(): Promise<readonly PartitionMetadata[]> {
    return (await this.client.admin.describeTopic(POSITIONS)).partitions
  }

  /** Stops the simulated drivers, waits until the groups have read the remaining records, and stops the services. */
  async finish(): Promise<Totals> {
    const { tallies, deliveries, city } = this
    const signal = AbortSignal.timeout(READING_MS)
    this.startMissing()
    await Promise.race([this.end('drivers'), sleep(READING_MS, undefined, { ref: false })])
    while (!signal.aborted && READERS.some((reader) => tallies[reader].read < deliveries.acknowledged))
      await sleep(POLL_INTERVAL_MS)
    const { acknowledged, failed } = deliveries
    const read = Object.fromEntries(
      READERS.map((reader) => {
        const { read, repeated } = tallies[reader]
        return [reader, { read, repeated, lost: Math.max(0, acknowledged - read) }]
      }),
    ) as Totals['read']
    const { asked, done, repeatedAnswers } = city
    const { unanswered } = city.present
    const isComplete = unanswered + repeatedAnswers === 0 && READERS.every((reader) => read[reader].lost === 0)
    return {
      positions: { acknowledged, failed },
      read,
      rides: { asked, done, unanswered, repeatedAnswers },
      isComplete,
    }
  }

  /** Stops the services, and deletes the topics if the cluster keeps running. */
  async close({ deletesTopics }: { readonly deletesTopics: boolean }): Promise<void> {
    this.isClosing = true
    await Promise.all(Array.from(this.programs.keys(), (name) => this.end(name)))
    if (deletesTopics) await deleteTopics(this.client.admin)
    await this.client.close()
  }

  /**
   * Waits for the first ride before starting the remaining services, so that their startup does not delay that ride.
   */
  private async startOthers(): Promise<void> {
    const latest = performance.now() + MAX_DELAY_MS
    while (this.city.latest === null && performance.now() < latest) await sleep(POLL_INTERVAL_MS)
    if (!this.isClosing) this.startMissing()
  }

  private startMissing(): void {
    for (const reader of READERS) if (!this.programs.has(reader)) this.startReader(reader)
  }

  private run(name: string, program: (options: ServiceOptions) => Promise<void>): void {
    const ending = new AbortController()
    const ended = program({ ...pickConnection(this.options), signal: ending.signal }).catch(this.fail)
    this.programs.set(name, { ending, ended })
  }

  private async end(name: string): Promise<void> {
    const running = this.programs.get(name)
    running?.ending.abort()
    await running?.ended
  }

  private async followPrices(signal: AbortSignal): Promise<void> {
    await using client = createClient({ ...pickConnection(this.options), clientId: CLIENT_ID, signal })
    const prices = client.consumer({ assign: [{ topic: SURGE }], value: json<Price>() })
    for await (const { value } of prices) if (value !== null) this.prices.set(value.district, value)
  }
}
