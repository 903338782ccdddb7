import { setInterval } from 'node:timers/promises'
import { createClient, type DeliveryReport, json, text } from '@millrace/client'
import { type Answer, type City, type Position, type RideRequest, TICKS } from './city.ts'
import { POSITIONS, type ServiceOptions, REQUESTS, RIDES } from './topics.ts'

export interface DriversOptions extends Omit<ServiceOptions, 'onRead'> {
  readonly city: City
  /** Called when the cluster has acknowledged a position, or has rejected it. */
  readonly onDelivery: (report: DeliveryReport<string, Position>) => void
}

const TICK_MS = 1_000 / TICKS
const MAX_DUE = 2 * TICKS

/** Simulates the phones of all drivers and riders. At shutdown, it waits for pending responses. */
export async function drivers({ signal, city, onDelivery, ...connection }: DriversOptions): Promise<void> {
  await using client = createClient({ ...connection, clientId: 'drivers' })
  const positions = client.producer({ key: text, value: json<Position>(), onDelivery })
  // Linger for half a second to get large batches, because the dispatch service runs one transaction per batch. Riders
  // can tolerate that delay. Ride requests have no key, so they all go into the same batch.
  const requests = client.producer({ value: json<RideRequest>(), lingerMs: 500 })
  const answers = client.consumer({ assign: [{ topic: RIDES }], value: json<Answer>() })

  const ask = async (request: RideRequest): Promise<void> => {
    try {
      await requests.send({ topic: REQUESTS, value: request })
    } catch {
      // Treat a failed send as "no driver", so that the rider asks again.
      city.answer({ ride: request.ride, driver: null })
    }
  }

  const send = async (): Promise<void> => {
    let last = performance.now()
    for await (const _ of setInterval(TICK_MS)) {
      if (signal.aborted && city.present.unanswered === 0) break
      if (signal.aborted) continue
      // Run all ticks that are due, which can be several on a busy machine. Do not catch up after a long process pause.
      const due = Math.floor((performance.now() - last) / TICK_MS)
      last = due > MAX_DUE ? performance.now() : last + due * TICK_MS
      for (let left = Math.min(due, MAX_DUE); left > 0; left--) {
        const sent = city.tick()
        for (const value of sent.positions) positions.write({ topic: POSITIONS, key: value.driver, value })
        for (const request of sent.requests) void ask(request)
      }
      // Pause the simulation while the producer's buffer is full, which happens when no broker responds.
      if (!positions.writable) await positions.drained()
    }
    answers.close()
  }

  const listen = async (): Promise<void> => {
    for await (const { value } of answers) if (value !== null) city.answer(value)
  }

  await Promise.all([send(), listen()])
}
