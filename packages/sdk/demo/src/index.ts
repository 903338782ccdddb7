export { RideCompany } from './company.ts'
export { injectFaults } from './faults.ts'
export { jsonReporter, type Reporter, TextReporter } from './reporter.ts'
