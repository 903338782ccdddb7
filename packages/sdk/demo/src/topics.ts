import type { ConnectionOptions } from '@millrace/client'
import type { Position } from './city.ts'

/** The topic of the positions that drivers send every second, keyed by driver. */
export const POSITIONS = 'city.positions'
/** The topic of ride requests. */
export const REQUESTS = 'city.requests'
/** The topic of responses to riders and drivers, keyed by ride. */
export const RIDES = 'city.rides'
/** The topic of estimated arrival times, keyed by ride. */
export const ARRIVALS = 'city.arrivals'
/** The topic of price factors, keyed by district. */
export const SURGE = 'city.surge'

export interface ServiceOptions extends ConnectionOptions {
  /** Stops the service when it is aborted. */
  readonly signal: AbortSignal
  /** Called with each position that the service has read, to check that none is lost. */
  readonly onRead?: (position: Position) => void
}
