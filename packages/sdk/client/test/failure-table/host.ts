import type { SimulatedCluster } from '../../../../verify/sim/src/index.ts'
import type { ClientProcess } from '../../../../verify/sim/src/workload/programs/client-process.ts'
import { type SimulatedKafka, simulatedKafka } from '../../../kafkajs/test/simulated.ts'
import type { Client } from '../../src/index.ts'

/** A simulated process whose link to the cluster can be cut. */
export class Host {
  readonly process: ClientProcess
  readonly client: Client
  private isCut = false

  constructor(cluster: SimulatedCluster, name: string) {
    this.process = cluster.startProcess(name) as ClientProcess
    const connect = this.process.connect.bind(this.process)
    // No simulated node listens on port 1.
    this.process.connect = (to, tls, handler) => connect(this.isCut ? { ...to, port: 1 } : to, tls, handler)
    this.client = this.process.client({ retryTimeoutMs: 5_000 })
  }

  async kafka(): Promise<SimulatedKafka> {
    const { brokers } = await this.client.admin.describeCluster()
    const addresses = brokers.map(({ host, port }) => `${host}:${port}`)
    return simulatedKafka(this.process, { brokers: addresses, retry: { retries: 2 } })
  }

  cut(): void {
    this.isCut = true
    this.process.disconnect()
  }

  heal(): void {
    this.isCut = false
  }

  /** Like `AbortSignal.timeout`, in virtual time. */
  timeout(ms: number): AbortSignal {
    const controller = new AbortController()
    this.process.after(ms, () => controller.abort(new DOMException('The time is up.', 'TimeoutError')))
    return controller.signal
  }
}
