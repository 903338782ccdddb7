import { Draw } from '@millrace/base'
import { type Crowd, SimClient } from './client.ts'
import { ClientProcess } from './programs/client-process.ts'
import { drawRates } from './shape.ts'

/** What the clients of a scenario run on. */
interface Stage extends Pick<Crowd, 'bench' | 'bootstrap' | 'epochMs'> {
  readonly tell: (who: string, text: string) => void
}

/** Creates the processes of clients. */
export class Machines {
  private readonly stage: Stage
  private readonly crowd: Crowd

  constructor(stage: Stage, requestTimeoutMs: number) {
    const { bench, bootstrap, epochMs } = stage
    // Unlike the real client, a wire client does not add the time for which a broker may hold a fetch.
    const requestTimeoutUs = (requestTimeoutMs + 1_000) * 1_000
    const rates = { ...drawRates(new Draw(bench.random.fork('rates'))), requestTimeoutUs }
    const ignore = (): void => undefined
    this.stage = stage
    this.crowd = {
      bench,
      bootstrap,
      epochMs,
      rates,
      topics: [],
      recurring: null,
      quiet: false,
      begun: ignore,
      ended: ignore,
    }
  }

  /** A process that sends its own requests. */
  wire(host: string, name: string): SimClient {
    return new SimClient(this.crowd, { host, name, random: this.stage.bench.random.fork(name), firstConnection: 0 })
  }

  /** A process for the real client. */
  process(host: string, name: string): ClientProcess {
    const { bench, bootstrap, epochMs } = this.stage
    const tell = (text: string): void => this.stage.tell(name, text)
    return new ClientProcess({
      bench,
      bootstrap,
      epochMs,
      host,
      name,
      errorsPer1000: () => 0,
      tell,
      connecting: () => undefined,
    })
  }
}
