import { createClient, json, text } from '@millrace/client'
import { type Position, SPEED } from './city.ts'
import { distance } from './streets.ts'
import { ARRIVALS, POSITIONS, type ServiceOptions } from './topics.ts'

/** The estimated time at which a driver reaches the rider or the destination. */
export interface Arrival {
  readonly ride: string
  readonly hasRider: boolean
  /** The estimated time, in milliseconds since the Unix epoch. */
  readonly at: number
}

/** Riders are notified again when the estimate changes by more than this. */
const TOLERANCE_MS = 5_000

/** Notifies riders of the estimated pickup time, and then of the arrival time. */
export async function arrival({ signal, onRead, ...connection }: ServiceOptions): Promise<void> {
  await using client = createClient({ ...connection, clientId: 'arrival', signal })
  const arrivals = client.producer({ key: text, value: json<Arrival>() })
  const lastSent = new Map<string, Arrival>()

  const positions = client.consumer({
    group: 'arrival',
    topics: [POSITIONS],
    value: json<Position>(),
    onOutOfRange: 'earliest',
  })
  // Each driver's positions are handled in order, and different drivers concurrently. After a crash, some riders get a
  // message twice.
  await positions.run({ concurrency: 1_000, orderBy: 'key' }, async ({ value: position, timestamp }) => {
    if (position === null) return
    const next = estimateArrival(position, timestamp)
    if (next === null) lastSent.delete(position.driver)
    else if (hasChanged(next, lastSent.get(position.driver))) {
      lastSent.set(position.driver, next)
      await arrivals.send({ topic: ARRIVALS, key: next.ride, value: next })
    }
    onRead?.(position)
  })
}

function estimateArrival({ at, trip }: Position, time: number): Arrival | null {
  if (trip === null) return null
  const seconds = distance(at, trip.goal) / SPEED
  return { ride: trip.ride, hasRider: trip.hasRider, at: time + 1_000 * seconds }
}

function hasChanged(next: Arrival, before: Arrival | undefined): boolean {
  if (before?.ride !== next.ride || before.hasRider !== next.hasRider) return true
  return Math.abs(next.at - before.at) > TOLERANCE_MS
}
