import { isIP } from 'node:net'
import { credentialsInUrl } from '@millrace/base'
import type { Client, Coordinator, GroupMember } from '@millrace/client'

/** Where a worker of Kafka Connect answers. */
export interface WorkerAddress {
  /** The address of its REST API, without a login. */
  readonly url: URL
  /** The machine that is asked, whatever name the address has. Null: the one that the address names. */
  readonly host: string | null
  /** `user:password`, if the operator has given one. */
  readonly login: string | null
}

/** Addresses from the settings of the console, such as `http://ada:PASSWORD@connect-1:8083`. */
export function givenAddress(text: string): WorkerAddress {
  const url = new URL(text)
  const login = credentialsInUrl(url)
  url.username = ''
  url.password = ''
  return { url, host: null, login }
}

/** The addresses that the workers of a group tell each other. Empty while the group divides its tasks. */
export async function addressesIn(client: Client, group: string): Promise<readonly WorkerAddress[]> {
  const { groups } = client.admin
  const [[description], metadata] = await Promise.all([groups.describe([group]), groups.memberMetadata(group)])
  if (description === undefined) return []
  return description.members.flatMap((member) => {
    const url = workerUrlIn(metadata.get(member.memberId) ?? new Uint8Array())
    return url === null ? [] : [{ url, host: machineOf(member, description.coordinator), login: null }]
  })
}

/**
 * The machine from which a worker has joined its group. Only this one is asked, so that nobody who can join a group can point the console at other machines.
 * A worker on the machine of its coordinator may have joined through the loopback interface.
 */
export function machineOf({ host }: Pick<GroupMember, 'host'>, coordinator: Pick<Coordinator, 'host'>): string {
  const address = host.replace(/^\//, '').replace(/^::ffff:/, '')
  return address === '::1' || (isIP(address) === 4 && address.startsWith('127.')) ? coordinator.host : address
}

/**
 * The address in what a worker tells the others. Kafka Connect begins with a version and the address; workers of Millrace have JSON in the user data of a
 * consumer's subscription. Null if there is none.
 */
export function workerUrlIn(metadata: Uint8Array): URL | null {
  const bytes = Buffer.from(metadata)
  try {
    const own = textAt(bytes, 2, bytes.readInt16BE(2))
    const text = own.startsWith('http') ? own : (JSON.parse(userDataIn(bytes)) as { readonly url?: unknown }).url
    const url = typeof text === 'string' && URL.canParse(text) ? new URL(text) : null
    return url?.protocol === 'http:' || url?.protocol === 'https:' ? url : null
  } catch (error) {
    // Another program may use the same type of group, with bytes of its own.
    if (error instanceof RangeError || error instanceof SyntaxError) return null
    throw error
  }
}

/** A text after its length of two bytes. */
function textAt(bytes: Buffer, at: number, length: number): string {
  return length <= 0 ? '' : bytes.toString('utf8', at + 2, at + 2 + length)
}

/** A subscription has a version, the topics, and then bytes of the program. */
function userDataIn(bytes: Buffer): string {
  let at = 6
  for (let left = bytes.readInt32BE(2); left > 0; left--) at += 2 + Math.max(0, bytes.readInt16BE(at))
  return bytes.toString('utf8', at + 4, at + 4 + Math.max(0, bytes.readInt32BE(at)))
}
