export { KafkaServer } from './kafka-server.ts'
export type { Change, ChangeRecord } from './changes/types.ts'
export { type ClientTraffic, REQUEST_KINDS, type TrafficCounts } from './traffic/counts.ts'
export type { Traffic } from './traffic/traffic.ts'
export type { KafkaListener } from './kafka-listener.ts'
export { Authenticator } from './authentication/authenticator.ts'
export type { ListenerSecurity } from './authentication/listener-security.ts'
export { AuthenticationFailures } from './authentication/authentication-failures.ts'
export {
  type SaslSettings,
  type Mechanism,
  MECHANISMS,
  type TokenUser,
  type VerifyToken,
} from './authentication/settings.ts'
export type * from './produce/schema-validator.ts'
export { RequestLog } from './traffic/request-log.ts'
export type { Debug, DeletionOutcome, Restores } from './handler-deps.ts'
export type { ScramLogin } from './authentication/scram-users.ts'
