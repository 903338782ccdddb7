import { Draw } from '@millrace/base'
import { type WorkloadContext, SimClient } from './client.ts'
import { ClientProcess } from './programs/client-process.ts'
import { drawRates } from './shape.ts'

interface MachinesDeps extends Pick<WorkloadContext, 'env' | 'bootstrap' | 'epochMs'> {
  readonly trace: (who: string, text: string) => void
}

/** Creates client processes. */
export class Machines {
  private readonly deps: MachinesDeps
  private readonly context: WorkloadContext

  constructor(deps: MachinesDeps, requestTimeoutMs: number) {
    const { env, bootstrap, epochMs } = deps
    // Extend the timeout by 1 s, because a fetch may wait on the broker. The real client does this by itself, but the
    // simulator's raw protocol client does not.
    const requestTimeoutUs = (requestTimeoutMs + 1_000) * 1_000
    const rates = { ...drawRates(new Draw(env.random.fork('rates'))), requestTimeoutUs }
    const ignore = (): void => undefined
    this.deps = deps
    this.context = {
      env,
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

  /** Creates a process that sends raw protocol requests. */
  wire(host: string, name: string): SimClient {
    return new SimClient(this.context, { host, name, random: this.deps.env.random.fork(name), firstConnection: 0 })
  }

  /** Creates a process that uses the real client. */
  process(host: string, name: string): ClientProcess {
    const { env, bootstrap, epochMs } = this.deps
    const trace = (text: string): void => this.deps.trace(name, text)
    return new ClientProcess({
      env,
      bootstrap,
      epochMs,
      host,
      name,
      errorsPer1000: () => 0,
      trace,
      connecting: () => undefined,
    })
  }
}
