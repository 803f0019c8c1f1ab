//! The routes under `/api/v1`. Paths and fields are only ever added.

mod actions;
mod clusters;
mod comparison;
mod contention;
mod coordinator;
mod cost;
mod cost_history;
mod csv;
mod domains;
mod dry_run;
mod finops;
mod history;
mod machines;
mod need;
mod needs;
mod overview;
mod policy;
mod pools;
mod problems;
mod providers;
mod search;
mod service;
mod shards;
mod stream;
mod topology;
mod what_if;
mod workloads;

use schemars::SchemaGenerator;

use crate::route::{Content, Route};

pub(crate) fn routes() -> Vec<Route> {
    let (spreadsheet, events) = (Content::Other("text/csv"), Content::Other("text/event-stream"));
    let prediction = Content::Json(SchemaGenerator::subschema_for::<what_if::WhatIf>);
    let public = [
        Route::get("/health", "Whether the dashboard itself runs", service::health).public(),
        Route::post("/login", "Exchanges the token for a session cookie", Content::Nothing, service::login)
            .public(),
        Route::post("/logout", "Deletes the session cookie", Content::Nothing, service::logout).public(),
    ];
    let by_cluster = [
        Route::get("/config", "The dashboard's version and sources", service::config),
        Route::raw("/openapi.json", "This document", Content::Other("application/json"), service::openapi),
        Route::raw(
            "/stream",
            "A notice every two seconds, with the topics that changed",
            events,
            stream::notices,
        ),
        Route::get("/overview", "What needs attention, and the fleet's totals", overview::overview),
        Route::get(
            "/search",
            "Namespaces, workloads, pods, clusters, machines and Needs that contain a text",
            search::search,
        ),
        Route::get("/history", "Series of the last hour or day", history::history),
        Route::get(
            "/workloads",
            "A page of workloads, with what their pending pods wait for",
            workloads::list,
        ),
        Route::get("/workload", "One workload, its nodes and the machines chosen for it", workloads::detail),
        Route::get("/needs/query", "A page of Needs, with exact counts", needs::query),
        Route::get("/needs/{shard}/{cluster}/{key}", "What was decided for one Need, and why", need::detail),
        Route::get("/machines", "A page of machines, with why each is kept", machines::list),
        Route::get(
            "/machine-facets",
            "Counts and dollars of the machines that match; scans the fleet",
            machines::facets,
        ),
        Route::get("/machines/{id}", "One machine and its last actions", machines::detail),
        Route::get("/actions", "A page of audit records, newest first", actions::list),
        Route::get("/sessions", "A page of clusters with their sessions", clusters::sessions),
        Route::get("/pools", "The CapacityPools of a page of clusters", pools::list),
        Route::get("/shards", "Every shard's status", shards::list),
        Route::get("/shards/{pod}", "One shard, by its id", shards::detail),
        Route::get("/cost/summary", "Dollars an hour, waste and warnings", cost::summary),
        Route::get("/cost/breakdown", "Dollars an hour by one dimension", cost::breakdown),
        Route::get("/cost/history", "Dollars a day by cluster, namespace or workload", cost_history::history),
        Route::get(
            "/comparison",
            "Karpenter's NodePools before and after their takeover",
            comparison::compare,
        ),
        Route::get("/dry-run", "What shards in a dry run would have done", dry_run::report),
        Route::raw("/export/needs.csv", "All Needs that match", spreadsheet, csv::needs),
        Route::raw("/export/machines.csv", "All machines that match", spreadsheet, csv::machines),
        Route::raw("/export/actions.csv", "All audit records that match", spreadsheet, csv::actions),
        Route::raw("/export/sessions.csv", "All clusters that match", spreadsheet, csv::sessions),
        Route::raw("/export/pools.csv", "All CapacityPools that match", spreadsheet, csv::pools),
        Route::raw("/export/cost.csv", "Dollars an hour by one dimension", spreadsheet, csv::cost),
        Route::raw("/export/workloads.csv", "All workloads that match", spreadsheet, csv::workloads),
        Route::raw(
            "/export/cost-history.csv",
            "Dollars for each day and series",
            spreadsheet,
            csv::cost_history,
        ),
        // Paths of the Go dashboard.
        Route::get("/fleet/overview", "The fleet's totals", overview::totals),
        Route::get("/needs", "One shard's most important Needs", needs::of_shard),
        Route::get("/clusters", "Every cluster", clusters::list),
        Route::get("/clusters/{id}", "One cluster", clusters::detail),
    ];
    let whole_fleet = [
        Route::get(
            "/capacity/forecast",
            "Percentiles of use and shortage over the last hour or day",
            history::forecast,
        ),
        Route::get(
            "/coordinator",
            "Replicas, shards, quotas, loans and shortfalls",
            coordinator::coordinator,
        ),
        Route::get("/providers", "Each provider's offerings, operations and failures", providers::providers),
        Route::get(
            "/contention",
            "The machines that pods lack, and who holds them; scans the fleet",
            contention::contention,
        ),
        Route::get("/domains", "A page of zones, racks or other domains", domains::list),
        Route::post(
            "/what-if",
            "Predicts the effect of changes; never acts on the fleet",
            prediction,
            what_if::predict,
        ),
        // Paths of the Go dashboard.
        Route::get("/fleet/actions", "Actions a second, by kind", history::action_rates),
        Route::get("/shards/{pod}/trends", "One shard's cycle times and action rates", history::trends),
        Route::get(
            "/available-capacity",
            "The free machines of each cluster's shard",
            clusters::available_capacity,
        ),
        Route::get("/topology", "Registered shards and their domains", topology::topology),
        Route::get("/shard-reports", "Each shard's last report to the coordinator", topology::reports),
        Route::get(
            "/finops/snapshot",
            "Machines by capacity type and interruption penalty",
            finops::snapshot,
        ),
    ];
    public.into_iter().chain(by_cluster.map(Route::scoped)).chain(whole_fleet).collect()
}
