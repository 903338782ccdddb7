import type { VoterId, VotersCodec } from '../index.ts'

/** Encodes a string as a payload. The model's payloads are always ASCII. */
export function bytes(value: string): Uint8Array {
  const payload = new Uint8Array(value.length)
  for (let at = 0; at < value.length; at++) payload[at] = value.charCodeAt(at)
  return payload
}

export function text(payload: Uint8Array): string {
  return String.fromCharCode(...payload)
}

/**
 * Formats a voter: `2` is node 2 with its first disk, and `2b` is the same node with a new disk, which is a different
 * voter.
 */
export function voterName(voter: VoterId): string {
  return voter.directoryId === 'a' ? String(voter.id) : `${voter.id}${voter.directoryId}`
}

export function parseVoter(name: string): VoterId {
  const [, id, directoryId] = /^(\d+)([a-z]*)$/.exec(name) ?? []
  if (id === undefined) throw new Error(`"${name}" does not name a voter`)
  return { id: Number(id), directoryId: directoryId === '' ? 'a' : (directoryId as string) }
}

export const votersCodec: VotersCodec = {
  encode: ({ voters }) => bytes(voters.map(voterName).join(' ')),
  decode: (payload) => ({ voters: text(payload).split(' ').filter(Boolean).map(parseVoter), addresses: [] }),
}
