import { type Client, text } from '@millrace/client'
import { idOf, type Kind, TOPIC } from './programs.ts'

/**
 * Tracks when each writer's records first become readable in either cluster. Record timestamps are no substitute,
 * because they show only when a record was created.
 */
export class Arrivals implements AsyncDisposable {
  private readonly seen = new Set<string>()
  private readonly times = new Map<string, number[]>()
  private readonly consumers
  private readonly reading: Promise<unknown>

  constructor(clients: readonly Client[]) {
    this.consumers = clients.map((client) =>
      client.consumer({ assign: [{ topic: TOPIC, from: 'latest' }], value: text }),
    )
    this.reading = Promise.all(
      this.consumers.map(async (consumer) => {
        for await (const { value } of consumer) this.note(idOf(value ?? ''))
      }),
    )
    // Avoid an unhandled rejection. The error is rethrown on disposal.
    this.reading.catch(() => undefined)
  }

  private note(id: string): void {
    if (this.seen.has(id)) return
    this.seen.add(id)
    const kind = id.replace(/-\d+$/, '')
    if (!this.times.has(kind)) this.times.set(kind, [])
    this.times.get(kind)?.push(performance.now())
  }

  has(id: string): boolean {
    return this.seen.has(id)
  }

  /** Returns the longest gap between a writer's records, starting with its last record before `sinceMs`. */
  pauseSeconds(kind: Kind, sinceMs: number): number {
    const times = this.times.get(kind) ?? []
    const pauses = times.map((ms, at) => (ms < sinceMs ? 0 : ms - (times[at - 1] ?? sinceMs)))
    return Math.round(pauses.reduce((max, pause) => Math.max(max, pause), 0) / 100) / 10
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const consumer of this.consumers) consumer.close()
    await this.reading
  }
}
