import { createClient, json, text } from '@millrace/client'
import type { Answer, Position, RideRequest } from './city.ts'
import { distance, type Point } from './streets.ts'
import { POSITIONS, type ServiceOptions, REQUESTS, RIDES } from './topics.ts'

/** Gives each rider the nearest free driver. */
export async function dispatch({ signal, onRead, ...connection }: ServiceOptions): Promise<void> {
  await using client = createClient({ ...connection, clientId: 'dispatch', signal })
  const drivers = new FreeDrivers()

  // Positions need no transaction, because reading one twice is harmless.
  const positions = client.consumer({
    group: 'dispatch',
    topics: [POSITIONS],
    value: json<Position>(),
    onOutOfRange: 'earliest',
  })
  const following = positions.run(({ value: position, timestamp }) => {
    if (position === null) return
    drivers.observe(position, timestamp)
    onRead?.(position)
  })

  // Handling a request twice would send two drivers, so the response and the offsets are written in one transaction.
  const requests = client.consumer({
    group: 'dispatch-requests',
    topics: [REQUESTS],
    value: json<RideRequest>(),
    onOutOfRange: 'earliest',
  })
  const answers = client.producer({ transactionalId: 'dispatch-1', key: text, value: json<Answer>() })
  const answering = requests.runInTransactions(answers, (records, transaction) => {
    const asked = records.flatMap(({ value }) => value ?? [])
    const found = asked.map(({ ride, from }) => ({ ride, driver: drivers.take(from) }))
    return transaction.sendAll(found.map((value) => ({ topic: RIDES, key: value.ride, value })))
  })

  await Promise.all([following, answering])
}

/** A driver who has sent no position for this long is considered offline. */
const OLD_MS = 10_000
/**
 * How long a driver counts as busy after being offered a ride, even if incoming positions still say that the driver is
 * free.
 */
const OFFER_MS = 5_000

class FreeDrivers {
  private readonly free = new Map<string, { readonly at: Point; readonly seenAt: number }>()
  private readonly offeredAt = new Map<string, number>()

  observe({ driver, at, trip }: Position, seenAt: number): void {
    const isOffered = seenAt < (this.offeredAt.get(driver) ?? 0) + OFFER_MS
    if (trip === null && !isOffered) this.free.set(driver, { at, seenAt })
    else this.free.delete(driver)
  }

  /** Returns the nearest driver, and marks that driver as busy. */
  take(rider: Point): string | null {
    const now = Date.now()
    let nearest: string | null = null
    let minDistance = Number.POSITIVE_INFINITY
    for (const [driver, { at, seenAt }] of this.free) {
      const metres = distance(at, rider)
      if (metres >= minDistance || seenAt < now - OLD_MS) continue
      nearest = driver
      minDistance = metres
    }
    if (nearest === null) return null
    this.free.delete(nearest)
    this.offeredAt.set(nearest, now)
    return nearest
  }
}
