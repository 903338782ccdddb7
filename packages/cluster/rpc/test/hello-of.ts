import type { Hello } from '../src/index.ts'

/** Builds a Hello as a node of the oldest release would send it. */
export function helloOf(fields: Partial<Hello>): Hello {
  return {
    purpose: 'broker',
    clusterId: '',
    nodeId: 1,
    incarnationId: '',
    brokerEpoch: -1,
    version: 1,
    blank: false,
    voters: [],
    leaderId: null,
    term: 0,
    address: null,
    controllers: [],
    processId: null,
    user: null,
    votersAt: null,
    relayTo: null,
    ...fields,
  }
}
