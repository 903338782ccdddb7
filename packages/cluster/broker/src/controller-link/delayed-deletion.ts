import { ErrorCode, type Uuid, ZERO_UUID } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import { DeleteTopicsApi, type DeleteTopicsRequest, type DeleteTopicsResponse } from '@millrace/protocol'
import { decode, DecodeError, encodeToBytes } from '@millrace/codec'
import type { ForwardRequest } from '../types.ts'

/** The latest DeleteTopics version. Versions 6 and later can identify topics by ID. */
const VERSION = DeleteTopicsApi.versions[1]
/** The first version whose clients understand a quota error for a topic (KIP-599). */
const QUOTA_SINCE = 5

type Topics = Pick<ClusterImage, 'topicByName'>
type Result = DeleteTopicsResponse['responses'][number]

/**
 * A delayed or retried DeleteTopics request. To avoid deleting a recreated topic, the names are replaced with the IDs
 * that the topics had when the request arrived. The response is mapped back to names.
 */
export class DelayedDeletion {
  readonly request: ForwardRequest
  private readonly version: number
  private readonly names: ReadonlyMap<Uuid, string>

  private constructor(original: ForwardRequest, { topics, topicNames, timeoutMs }: DeleteTopicsRequest, image: Topics) {
    const names = new Map<Uuid, string>()
    const byId = (name: string): DeleteTopicsRequest['topics'][number] | null => {
      const topicId = image.topicByName(name)?.id
      if (topicId === undefined) return null
      names.set(topicId, name)
      return { name: null, topicId }
    }
    const all = [...topics, ...topicNames.map((name) => ({ name, topicId: ZERO_UUID }))]
    const body = encodeToBytes(DeleteTopicsApi.request, VERSION, {
      // An entry that specifies both a name and an ID is invalid. Pass it on unchanged, so that the controller rejects
      // it.
      topics: all.map(
        (topic) => (topic.name === null || topic.topicId !== ZERO_UUID ? null : byId(topic.name)) ?? topic,
      ),
      topicNames: [],
      timeoutMs,
    })
    this.request = { ...original, apiVersion: VERSION, body }
    // Clear an old client's principal to exempt it from the quota. We have raised the request version, so the
    // controller could otherwise return a quota error that this client does not understand.
    if (original.apiVersion < QUOTA_SINCE) this.request = { ...this.request, principal: '' }
    this.version = original.apiVersion
    this.names = names
  }

  /** Wraps a DeleteTopics request. Returns null for any other request, or if it cannot be decoded. */
  static of(request: ForwardRequest, image: Topics): DelayedDeletion | null {
    if (request.apiKey !== DeleteTopicsApi.key) return null
    try {
      return new DelayedDeletion(request, decode(DeleteTopicsApi.request, request.apiVersion, request.body), image)
    } catch (error) {
      // Forward a malformed request unchanged, and let the controller reject it.
      if (error instanceof DecodeError) return null
      throw error
    }
  }

  /** Converts the controller's response into a response to the client's original request. */
  originalResponse(body: Uint8Array): Uint8Array {
    const { responses, ...rest } = decode(DeleteTopicsApi.response, VERSION, body)
    const withName = responses.map((result) => this.withName(result))
    return encodeToBytes(DeleteTopicsApi.response, this.version, { ...rest, responses: withName })
  }

  private withName(result: Result): Result {
    const name = this.names.get(result.topicId)
    if (name === undefined) return result
    if (result.errorCode !== ErrorCode.UNKNOWN_TOPIC_ID) return { ...result, name }
    const errorMessage = `topic "${name}" was deleted before this request reached the controller; if there is a new topic with this name, it was kept`
    return { ...result, name, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, errorMessage }
  }
}
