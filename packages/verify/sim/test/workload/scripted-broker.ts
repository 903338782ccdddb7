import { type ByteStream, Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { type Api, ApiVersionsApi, APIS, decodeRequest, type DecodedRequest, encodeResponse } from '@millrace/protocol'
import {
  FAULTLESS,
  createNetwork,
  createSchedule,
  type Incarnation,
  type SimNetwork,
  type SimSchedule,
} from '@millrace/sim-world'
import { FrameReader } from '../../src/workload/frame-reader.ts'
import { WireConnection } from '../../src/workload/wire.ts'

const AT = { host: 'broker', port: 9092 }

/** A client and its broker. The broker answers ApiVersions requests; the test answers all others. */
export class ScriptedBroker {
  readonly schedule: SimSchedule = createSchedule(new SeededRandom('wire'), { longTurnPercent: 0 })
  readonly network: SimNetwork
  readonly incarnation: Incarnation
  readonly client: Incarnation
  readonly connection: WireConnection
  readonly requests: DecodedRequest[] = []
  readonly events: string[] = []
  stream: ByteStream | null = null

  constructor() {
    const { schedule } = this
    this.network = createNetwork({ schedule, random: new SeededRandom('wire network') }, FAULTLESS)
    this.incarnation = schedule.newIncarnation('broker#1')
    this.client = schedule.newIncarnation('client-1')
    this.network.streams('broker', this.incarnation).listen(
      AT,
      (stream) => this.accept(stream),
      () => undefined,
    )
    this.pass(10_000)
    this.connection = new WireConnection(
      7,
      AT,
      {
        schedule,
        streams: this.network.streams('client-1', this.client),
        incarnation: this.client,
        draw: new Draw(new SeededRandom('wire draws')),
        clientId: 'client-1',
        requestTimeoutUs: 1_000_000,
      },
      { ready: () => this.events.push('ready'), closed: () => this.events.push('closed') },
    )
    this.pass(100_000)
  }

  /** Advances the virtual time. */
  pass(us: number): void {
    const until = this.schedule.nowUs + us
    while (this.schedule.step(until));
    this.schedule.pass(until)
  }

  /** Answers the received request with this index. */
  answer<R>(at: number, api: Api<unknown, R>, value: R): void {
    const { header } = this.requests[at] as DecodedRequest
    this.stream?.write(encodeResponse(api, header.apiVersion, header.correlationId, value))
  }

  private accept(stream: ByteStream): ReturnType<Parameters<ReturnType<SimNetwork['streams']>['listen']>[1]> {
    this.stream = stream
    const frames = new FrameReader((frame) => this.take(decodeRequest(frame)))
    return {
      opened: () => undefined,
      data: (chunk) => frames.push(chunk),
      drained: () => undefined,
      closed: (why) => this.events.push(`broker: ${why}`),
    }
  }

  private take(request: DecodedRequest): void {
    this.requests.push(request)
    if (request.header.api !== ApiVersionsApi) return
    this.answer(this.requests.length - 1, ApiVersionsApi, {
      errorCode: 0,
      apiKeys: APIS.map(({ key, advertised: [minVersion, maxVersion] }) => ({ apiKey: key, minVersion, maxVersion })),
      throttleTimeMs: 0,
      supportedFeatures: [],
      finalizedFeaturesEpoch: -1,
      finalizedFeatures: [],
      zkMigrationReady: false,
    })
  }
}
