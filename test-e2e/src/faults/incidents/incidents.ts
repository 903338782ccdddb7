import { type Application, setFault, type Site } from './applications.ts'
import type { NodeFault } from './node-faults.ts'

export interface Incident {
  readonly name: string
  /** The broker, client or group that the incident affects. */
  readonly subject: string
  /** Matches the message with which `doctor` names the cause and the subject. */
  readonly expected: RegExp
  set(site: Site, state: 'on' | 'off'): unknown
}

/**
 * Lists the incidents. The outage comes last, because the retry backoff that it triggers lasts for minutes and would
 * overlap with later incidents.
 */
export function listIncidents(broker: number, application: Application): readonly Incident[] {
  const { producer, topic, group } = application
  const ofBroker = (name: string, fault: NodeFault, expected: string): Incident => ({
    name,
    subject: `broker ${broker}`,
    expected: new RegExp(expected),
    set: (site, state) => setFault(site, broker, state === 'on' ? fault : 'none'),
  })
  return [
    ofBroker('slow-disk', 'disk', `^Writes to broker ${broker} .* for its disk|^Broker ${broker} has a slow disk`),
    ofBroker('slow-follower', 'network', `^Broker ${broker} is a slow follower`),
    ofBroker('event-loop', 'event-loop', `^The event loop of broker ${broker} `),
    {
      name: 'quota',
      subject: `client ${producer}`,
      expected: new RegExp(`throttled client ${producer} .*producer_byte_rate`),
      set: ({ operator }, state) =>
        operator.admin.quotas.alter([
          { entity: { clientId: producer }, quotas: { producer_byte_rate: state === 'on' ? 500 : null } },
        ]),
    },
    {
      name: 'rejected-writes',
      subject: `client ${producer}`,
      expected: new RegExp(`of client ${producer} for ${topic} with MESSAGE_TOO_LARGE`),
      set: (site, state) => (site.oversized = state === 'on' ? application : null),
    },
    {
      name: 'downstream-outage',
      subject: `group ${group}`,
      expected: new RegExp(`${group} has .* waiting for a retry`),
      set: (site, state) => (site.failing = state === 'on' ? application : null),
    },
  ]
}
