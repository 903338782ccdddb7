import { ErrorCode } from '@millrace/base'

const DENIALS: ReadonlySet<number> = new Set([
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  ErrorCode.GROUP_AUTHORIZATION_FAILED,
  ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
  ErrorCode.SECURITY_DISABLED,
])

/** The fields that name a resource. IDs and addresses are not compared, because they differ between clusters. */
const NAMES: ReadonlySet<string> = new Set(['name', 'topic', 'topicName', 'groupId', 'transactionalId', 'resourceName'])
const INTERNAL = /^__/

/**
 * Reduces a response to what matters for authorization: the resources in it, whether access to each was denied, and the
 * authorized operations. Other errors are ignored, because they depend on the cluster's state.
 */
export function normalForm(response: unknown): string {
  return facts(response).join(' ')
}

function facts(value: unknown): string[] {
  if (Array.isArray(value)) {
    const all = value.map((item: unknown) => facts(item).join(' ')).filter((text) => text !== '')
    return all.length === 0 ? [] : [`[${all.sort().join(', ')}]`]
  }
  if (value === null || typeof value !== 'object' || value instanceof Uint8Array) return []
  const fields = Object.entries(value)
  if (fields.some(([key, name]) => NAMES.has(key) && typeof name === 'string' && INTERNAL.test(name))) return []
  return fields.flatMap(([key, field]) => {
    if (/errorCode$/i.test(key)) return DENIALS.has(Number(field)) ? [`${key}=${field}`] : []
    if (/authorizedOperations$/i.test(key)) return [`${key}=${field}`]
    if (NAMES.has(key)) return [String(field)]
    return facts(field)
  })
}
