import { type Address, formatAddress } from '@millrace/base'
import type { ClientSocket, SocketHandler } from '@millrace/client/internal'
import { MetadataApi } from '@millrace/protocol'
import { type SimulatedKafka, simulatedKafka } from '../../../../../sdk/kafkajs/test/simulated.ts'
import { ClientProcess, type ProcessDeps } from '../programs/client-process.ts'

/** A process that can use the KafkaJS replacement, and whose Metadata requests can be delayed. */
export class ServiceProcess extends ClientProcess {
  readonly kafka: SimulatedKafka
  /** The codes of the client's warnings. */
  readonly warnings = new Set<string>()
  /** Metadata requests, and the requests behind them, are held until this time. */
  slowUntilMs = 0

  constructor(deps: ProcessDeps) {
    super(deps)
    this.kafka = simulatedKafka(this, {
      brokers: deps.bootstrap.map(formatAddress),
      clientId: deps.name,
      requestTimeout: 3_000,
      retry: { retries: 8, initialRetryTime: 100, maxRetryTime: 2_000 },
    })
  }

  override warn(code: string, message: string): void {
    this.warnings.add(code)
    super.warn(code, message)
  }

  override connect(to: Address, tls: null, handler: SocketHandler): ClientSocket {
    const socket = super.connect(to, tls, handler)
    const held: Parameters<ClientSocket['write']>[] = []
    const release = (): void => held.splice(0).forEach((request) => socket.write(...request))
    return {
      write: (parts, written) => {
        const waitMs = this.slowUntilMs - this.now()
        const isSlow = waitMs > 0 && Buffer.concat(parts).readInt16BE(4) === MetadataApi.key
        if (!isSlow && held.length === 0) socket.write(parts, written)
        else if (held.push([parts, written]) === 1) this.after(Math.ceil(waitMs), release)
      },
      destroy: (options) => {
        held.length = 0
        socket.destroy(options)
      },
    }
  }
}
