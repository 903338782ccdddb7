import { isIP } from 'node:net'
import type { Client, Coordinator, GroupMember } from '@millrace/client'

export interface WorkerAddress {
  /** The URL of the worker's REST API. It may have credentials, so show only its origin. */
  readonly url: URL
  /** The host to connect to, or null to use the host in the URL. */
  readonly host: string | null
}

/** Parses a URL from the console's settings, such as `http://ada:PASSWORD@connect-1:8083`. */
export function givenAddress(text: string): WorkerAddress {
  return { url: new URL(text), host: null }
}

/** The URLs that the workers of a group advertise. Empty during a rebalance. */
export async function discoverWorkers(
  client: Client,
  group: string,
): Promise<readonly (WorkerAddress & { readonly memberId: string })[]> {
  const { groups } = client.admin
  const [[description], metadata] = await Promise.all([groups.describe([group]), groups.memberMetadata(group)])
  if (description === undefined) return []
  return description.members.flatMap((member) => {
    const url = parseWorkerUrl(metadata.get(member.memberId) ?? new Uint8Array())
    if (url === null) return []
    return [
      {
        memberId: member.memberId,
        url: new URL(url.origin + url.pathname),
        host: workerHost(member, description.coordinator),
      },
    ]
  })
}

/**
 * Returns the host from which a worker joined its group, or the coordinator's host if that was a loopback address. The
 * console ignores the host in the worker's advertised URL, so that a group member cannot make it connect to an
 * arbitrary machine.
 */
export function workerHost({ host }: Pick<GroupMember, 'host'>, coordinator: Pick<Coordinator, 'host'>): string {
  const address = host.replace(/^\//, '').replace(/^::ffff:/, '')
  return address === '::1' || (isIP(address) === 4 && address.startsWith('127.')) ? coordinator.host : address
}

/**
 * Returns the URL in a worker's member metadata, or null. Kafka Connect's metadata starts with a version and the URL.
 * Millrace workers put JSON in the user data of a consumer subscription.
 */
export function parseWorkerUrl(metadata: Uint8Array): URL | null {
  const bytes = Buffer.from(metadata)
  try {
    const own = textAt(bytes, 2, bytes.readInt16BE(2))
    const text = own.startsWith('http') ? own : (JSON.parse(parseUserData(bytes)) as { readonly url?: unknown }).url
    const url = typeof text === 'string' && URL.canParse(text) ? new URL(text) : null
    return url?.protocol === 'http:' || url?.protocol === 'https:' ? url : null
  } catch (error) {
    // Ignore metadata that cannot be parsed. Another application may use the same group protocol type with a different
    // metadata format.
    if (error instanceof RangeError || error instanceof SyntaxError) return null
    throw error
  }
}

/** A string with a two-byte length prefix. */
function textAt(bytes: Buffer, at: number, length: number): string {
  return length <= 0 ? '' : bytes.toString('utf8', at + 2, at + 2 + length)
}

/** Reads the user data of a consumer subscription, which follows its version and topics. */
function parseUserData(bytes: Buffer): string {
  let at = 6
  for (let left = bytes.readInt32BE(2); left > 0; left--) at += 2 + Math.max(0, bytes.readInt16BE(at))
  return bytes.toString('utf8', at + 4, at + 4 + Math.max(0, bytes.readInt32BE(at)))
}
