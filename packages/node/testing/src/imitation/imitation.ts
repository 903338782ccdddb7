import type { ClusterSecurity } from '../cluster-security.ts'
import type { GatewayOptions } from './gateway.ts'
import { IamListener } from './iam-listener.ts'
import { type ImitatedService, SERVICES } from './services.ts'

/** Returns the gateway with which one listener imitates a service. */
export function imitation(service: ImitatedService, security: ClusterSecurity): GatewayOptions {
  const iam = service === 'msk-iam' ? new IamListener(security) : null
  return { profile: SERVICES[service], newInterceptor: iam === null ? null : () => iam.newInterceptor() }
}
