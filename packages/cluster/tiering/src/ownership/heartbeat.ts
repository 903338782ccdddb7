import type { Uuid } from '@millrace/base'
import { OWNERS_PREFIX } from './owners.ts'

/**
 * The fraction of a lease during which a broker may still remove objects after the store has rejected its heartbeat.
 */
export const REMOVAL_LEASE_SHARE = 0.1

/** A record in the bucket that shows when a broker of the cluster was last running, and how recent its metadata was. */
export interface Heartbeat {
  readonly wallMs: number
  /** How long the broker keeps writing without confirming its ownership again. */
  readonly leaseMs: number
  /** The `tierGeneration` in the broker's metadata. */
  readonly generation: number
  /** When the object was first written. It changes only if an operator removes the object to lift a fence. */
  readonly createdMs: number
}

/**
 * The key of the single heartbeat object, which all brokers of a cluster overwrite. Creating and deleting objects would
 * leave delete markers that slow down listings in a versioned bucket.
 */
export function heartbeatKey(token: Uuid): string {
  return `${OWNERS_PREFIX}${token}.heartbeat`
}

export function isHeartbeatKey(key: string): boolean {
  return key.endsWith('.heartbeat')
}

export function encodeHeartbeat(heartbeat: Heartbeat): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(heartbeat))
}

/** Decodes a heartbeat. Returns null if it is corrupt. */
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
