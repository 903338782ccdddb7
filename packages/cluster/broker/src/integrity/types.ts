import type { DescribeIntegrityResponse, VerifyReplicasRequest, VerifyReplicasResponse } from '@millrace/protocol'

/** What a broker has scrubbed and repaired. */
export interface IntegrityStatus extends Omit<DescribeIntegrityResponse, 'errorCode' | 'errorMessage'> {
  /** The logs of removed replicas that wait for the verification of a remaining replica. */
  readonly retiredLogs: number
}

/** The scrubber, as clients and metrics see it. */
export interface BrokerIntegrity {
  status(): IntegrityStatus
  verify(request: VerifyReplicasRequest): VerifyReplicasResponse
}
