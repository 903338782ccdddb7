import type { Client, Consumer } from '@millrace/client'

/** Gathers the committed results of an application while it runs. */
export class Results {
  /** The number of occurrences of each result. */
  readonly counts = new Map<string, number>()
  /** How many orders the windows have counted. */
  counted = 0
  pairs = 0
  private readonly consumer: Consumer
  private readonly reading: Promise<void>

  constructor(client: Client, application: string) {
    const topics = ['windows', 'pairs'].map((kind) => `${application}-${kind}`)
    this.consumer = client.consumer({ assign: topics.map((topic) => ({ topic })) })
    this.reading = this.read()
  }

  async close(): Promise<void> {
    this.consumer.close()
    await this.reading
  }

  private async read(): Promise<void> {
    for await (const records of this.consumer.batches())
      for (const { value } of records) {
        const text = Buffer.from(value ?? []).toString()
        this.counts.set(text, (this.counts.get(text) ?? 0) + 1)
        const { n } = JSON.parse(text) as { readonly n?: number }
        if (n === undefined) this.pairs++
        else this.counted += n
      }
  }
}

/** Describes the results whose number of occurrences differs between two runs. */
export function differences(a: Results, b: Results): string[] {
  const found: string[] = []
  for (const result of new Set([...a.counts.keys(), ...b.counts.keys()])) {
    const [inA = 0, inB = 0] = [a.counts.get(result), b.counts.get(result)]
    if (inA !== inB) found.push(`${result}: ${inA} and ${inB} times`)
  }
  return found
}
