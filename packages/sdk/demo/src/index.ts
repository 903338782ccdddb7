export { RideCompany } from './company.ts'
export { causeFaults } from './faults.ts'
export { jsonReporter, type Reporter, TextReporter } from './reporter.ts'
