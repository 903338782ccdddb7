export type ScramMechanism = 'SCRAM-SHA-256' | 'SCRAM-SHA-512'

/** A user's SCRAM credential, as stored in the metadata log. The password cannot be computed from it. */
export interface ScramCredential {
  readonly salt: Uint8Array
  readonly storedKey: Uint8Array
  readonly serverKey: Uint8Array
  readonly iterations: number
}

/** The credentials of the cluster's users. */
export interface ScramCredentials {
  scramCredential(user: string, mechanism: ScramMechanism): ScramCredential | null
}
