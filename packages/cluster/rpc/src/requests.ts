// Transaction coordinators and partition leaders send each other requests of Kafka's protocol.
import { bytes, field, int32, proto, repeated, string, type TypeOf, uint64 } from './proto-message.ts'

const NamedTopic = proto('NamedTopic', { name: field(1, string), id: field(2, string) })

/** Broker → broker (`Hello.purpose` is `requests`): a request of Kafka's protocol, without its header. */
export const BrokerRequest = proto('BrokerRequest', {
  requestId: field(1, uint64),
  apiKey: field(2, int32),
  apiVersion: field(3, int32),
  /** The request without its header. */
  body: field(4, bytes),
  /**
   * The topics named in the body, with the IDs that the sender knows for them. If the receiver has a different topic
   * under one of these names, it returns an empty response.
   */
  topics: repeated(5, NamedTopic),
})
export type BrokerRequest = TypeOf<typeof BrokerRequest>

/** The response to a `BrokerRequest`. */
export const BrokerResponse = proto('BrokerResponse', {
  requestId: field(1, uint64),
  /** The response in the request's API version, or empty if the broker cannot respond. */
  body: field(2, bytes),
})
export type BrokerResponse = TypeOf<typeof BrokerResponse>

/** The API key of a ping. No such API exists, so brokers of all releases answer at once with an empty response. */
export const PING_API_KEY = -1
