import type { ConnectionOptions } from '@millrace/client'
import type { Position } from './city.ts'

/** What drivers send every second, by driver. */
export const POSITIONS = 'city.positions'
/** What riders ask for. */
export const REQUESTS = 'city.requests'
/** The responses to riders and drivers, by ride. */
export const RIDES = 'city.rides'
/** When drivers and riders arrive, by ride. */
export const ARRIVALS = 'city.arrivals'
/** The price factors, by district. */
export const SURGE = 'city.surge'

/** The options of each service. */
export interface ServiceOptions extends ConnectionOptions {
  /** Stops the service when it is aborted. */
  readonly signal: AbortSignal
  /** Called with each position that the service has read, to check that none is lost. */
  readonly onRead?: (position: Position) => void
}
