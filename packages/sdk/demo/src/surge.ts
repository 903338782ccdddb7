import { once } from 'node:events'
import { json } from '@millrace/client'
import { type App, streams, sum } from '@millrace/streams'
import type { Position, RideRequest } from './city.ts'
import { POSITIONS, type ServiceOptions, REQUESTS, SURGE } from './topics.ts'

/** The price factor of a district in a ten-second window. */
export interface Price {
  readonly district: string
  readonly factor: number
  /** The number of ride requests. */
  readonly asked: number
  /** How many drivers were free. */
  readonly free: number
  /** The start of the window, in milliseconds since 1970. */
  readonly start: number
}

const WINDOW_SECONDS = 10
/** A ride keeps its driver for about this many windows. */
const RIDE_WINDOWS = 6
const HIGHEST_FACTOR = 3

/** Builds the stream that raises prices in districts where demand exceeds the free drivers. */
export function surgeApp(onRead: (position: Position) => void = () => undefined): App {
  const app = streams('surge', { idle: '2s' })
  // A driver sends ten positions per window, so count only one of them.
  const free = app
    .stream(POSITIONS, { value: json<Position>() })
    .peek(onRead)
    .filter(({ trip, number }) => trip === null && number % WINDOW_SECONDS === 0)
    .map(({ district }) => ({ district, free: 1, asked: 0 }))
  const asked = app
    .stream(REQUESTS, { value: json<RideRequest>() })
    .map(({ district }) => ({ district, free: 0, asked: 1 }))
  free
    .merge(asked)
    .keyBy(({ district }) => district)
    .window({ tumbling: `${WINDOW_SECONDS}s` })
    .aggregate(
      'districts',
      { free: sum((event) => event.free), asked: sum((event) => event.asked) },
      { emit: 'onClose' },
    )
    .map(({ key, start, asked, free }) => computePrice({ district: key, start, asked, free }))
    .to(SURGE, json())
  return app
}

function computePrice(demand: Omit<Price, 'factor'>): Price {
  const factor = (RIDE_WINDOWS * demand.asked) / Math.max(1, demand.free)
  return { ...demand, factor: Math.min(HIGHEST_FACTOR, Math.max(1, Math.round(10 * factor) / 10)) }
}

export interface SurgeOptions extends ServiceOptions {
  /** The state directory for open windows. */
  readonly stateDir: string
}

/**
 * Runs the surge pricing stream. It does not use transactions, because slightly wrong prices after a crash are
 * acceptable.
 */
export async function surge({ signal, onRead, stateDir, ...connection }: SurgeOptions): Promise<void> {
  const worker = await surgeApp(onRead).run({ ...connection, clientId: 'surge', stateDir, guarantee: 'atLeastOnce' })
  if (!signal.aborted) await Promise.race([once(signal, 'abort'), worker.finished])
  await worker.close()
}
