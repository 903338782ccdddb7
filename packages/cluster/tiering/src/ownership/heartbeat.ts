import type { Uuid } from '@millrace/base'
import { OWNERS_PREFIX } from './owners.ts'

/** The share of a lease for which a broker may remove objects although the store has refused its heartbeat. */
export const REMOVAL_LEASE_SHARE = 0.1

/** Shows that a broker of a cluster was running, and how new its metadata was. */
export interface Heartbeat {
  readonly wallMs: number
  /** For how long that broker writes without confirming its ownership again. */
  readonly leaseMs: number
  /** The `tierGeneration` of its metadata. */
  readonly generation: number
  /** When the object was first written. It changes only if an operator removes the object to lift a fence. */
  readonly createdMs: number
}

/** All brokers of a cluster overwrite one object. Removals would leave delete markers in a versioned bucket, which slow down listings. */
export function heartbeatKey(token: Uuid): string {
  return `${OWNERS_PREFIX}${token}.heartbeat`
}

export function isHeartbeatKey(key: string): boolean {
  return key.endsWith('.heartbeat')
}

export function encodeHeartbeat(heartbeat: Heartbeat): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(heartbeat))
}

/** Null if the object is corrupt. */
export function decodeHeartbeat(bytes: Uint8Array): Heartbeat | null {
  try {
    const { wallMs, leaseMs, generation, createdMs } = JSON.parse(new TextDecoder().decode(bytes)) as Heartbeat
    return [wallMs, leaseMs, generation, createdMs].every(Number.isFinite)
      ? { wallMs, leaseMs, generation, createdMs }
      : null
  } catch {
    return null
  }
}
