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

/** The phones of the city. At shutdown they still wait for pending responses. */
export async function drivers({ signal, city, onDelivery, ...connection }: DriversOptions): Promise<void> {
  await using client = createClient({ ...connection, clientId: 'drivers' })
  const positions = client.producer({ key: text, value: json<Position>(), onDelivery })
  // Riders can wait for half a second, and dispatch needs one transaction for each batch. Without keys, a batch has the requests of all riders.
  const requests = client.producer({ value: json<RideRequest>(), lingerMs: 500 })
  const answers = client.consumer({ assign: [{ topic: RIDES }], value: json<Answer>() })

  const ask = async (request: RideRequest): Promise<void> => {
    try {
      await requests.send({ topic: REQUESTS, value: request })
    } catch {
      // The rider sees that it did not work, and asks again.
      city.answer({ ride: request.ride, driver: null })
    }
  }

  const send = async (): Promise<void> => {
    let last = performance.now()
    for await (const _ of setInterval(TICK_MS)) {
      if (signal.aborted && city.present.unanswered === 0) break
      if (signal.aborted) continue
      // On a busy machine several ticks can be due. After a process pause the city does not catch up.
      const due = Math.floor((performance.now() - last) / TICK_MS)
      last = due > MAX_DUE ? performance.now() : last + due * TICK_MS
      for (let left = Math.min(due, MAX_DUE); left > 0; left--) {
        const sent = city.tick()
        for (const value of sent.positions) positions.write({ topic: POSITIONS, key: value.driver, value })
        for (const request of sent.requests) void ask(request)
      }
      // While no broker responds, the producer's buffer fills up. Then the city pauses.
      if (!positions.writable) await positions.drained()
    }
    answers.close()
  }

  const listen = async (): Promise<void> => {
    for await (const { value } of answers) if (value !== null) city.answer(value)
  }

  await Promise.all([send(), listen()])
}
